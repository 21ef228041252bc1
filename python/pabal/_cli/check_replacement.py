"""``pabal cluster check --replace``: whether pabal can take over the next node of a Kafka."""

from argparse import Namespace

from pabal._cli.connection import administrator
from pabal._cli.findings import exit_status, print_findings
from pabal._cli.terminal import print_json
from pabal._health.replacement.plan import obstacles_in, order_of
from pabal._health.replacement.survey import read_survey

__all__ = ["check_replacement"]


def check_replacement(options: Namespace, timeout: float) -> int:
    """Print the obstacles and the order of the nodes, and return the exit status."""
    with administrator(options) as admin:
        survey = read_survey(admin, timeout)
    findings, order = obstacles_in(survey), order_of(survey.layout)
    status = exit_status(findings, strict=options.strict)
    if options.json:
        listed = [finding._asdict() for finding in findings]
        print_json({"findings": listed, "order": order, "pabal": survey.pabal})
        return status
    print_findings(findings)
    print("The order of the nodes:")
    programs = dict.fromkeys(survey.nodes, "Kafka") | dict.fromkeys(survey.pabal, "pabal")
    for node in order:
        role = ", the active controller" if node == survey.layout.controller else ""
        print(f"  node {node}: {programs.get(node, 'not seen')}{role}")
    if status:
        print("Do not replace a node now.")
    elif set(order) == set(survey.pabal):
        print("All nodes run pabal.")
    elif findings:
        print("If you accept the findings above, the next node can be replaced.")
    else:
        print("The next node can be replaced.")
    return status
