"""Object validation with the same field paths and messages as the real API server.

The ``check_*`` functions append to the ``errors`` list that they are given. Of the model layers, this package may
import only api.
"""

from kchaos.models.api.validation.field import FieldError, status_error
from kchaos.models.api.validation.objects import validate_create, validate_update

__all__ = ["FieldError", "status_error", "validate_create", "validate_update"]
