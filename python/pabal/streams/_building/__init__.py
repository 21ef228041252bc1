"""Turns the calls of a program into its steps, and checks them."""
