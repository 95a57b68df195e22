"""What an idle cluster does to keep itself up, worked out for a stretch of time instead of message by message.

The outcome is exactly that of the long way (docs/adr/0018-upkeep-in-closed-form.md).
"""
