"""docs/reference/performance.md: real clients and programs beside the usual alternative.

``rows`` lists and runs the rows, whose loads are in ``brokers`` and ``programs``. ``turns`` warms
up and compares two sides, and ``page`` fills ``template.txt`` with the results.
"""
