"""Expressions over columns: `col`, its methods and the functions that combine them."""
