"""docs/reference/performance.md: real clients and programs beside the usual alternative.

``rows`` lists and runs the rows, whose loads are in the other modules. ``turns`` warms
up and compares two sides, and ``page`` fills ``template.txt`` with the results.
"""
