"""The job "function" in Bytewax. It runs one task, until the process is killed."""

import json
import sys

import orjson
from bytewax import operators
from bytewax.connectors.kafka import KafkaSink, KafkaSinkMessage, KafkaSource, KafkaSourceMessage
from bytewax.dataflow import Dataflow
from bytewax.testing import run_main
from invoices import invoice


def invoice_message(order: KafkaSourceMessage) -> KafkaSinkMessage:
    return KafkaSinkMessage(order.key, orjson.dumps(invoice(orjson.loads(order.value))))


print("ready", flush=True)
task = json.loads(input())
flow, servers = Dataflow("invoices"), [sys.argv[1]]
source = KafkaSource(servers, [task["source"]], add_config={"fetch.queue.backoff.ms": "10"})
invoices = operators.map("invoice", operators.input("orders", flow, source), invoice_message)
operators.output("invoices", invoices, KafkaSink(servers, task["id"]))
run_main(flow)
