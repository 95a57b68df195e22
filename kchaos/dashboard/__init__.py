"""The web pages of `kchaos up`: sign-in, what a user may see, and the buttons."""
