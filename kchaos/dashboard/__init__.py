"""The web dashboard of `kchaos up`: sign-in, pages and actions."""
