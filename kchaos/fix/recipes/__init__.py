"""The recipes, by topic: each looks at one subject of a weakness and yields options, or none if it does not apply.

Recipes are pure functions. They keep what the user wrote where they can, and otherwise say so in ``gives_up`` and
``needs``. A new recipe also needs a row in :mod:`kchaos.fix.candidates`. They may import edits, the models and the
properties, but not the search.
"""
