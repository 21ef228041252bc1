"""A client of a schema registry: pabal's, Confluent's, Karapace or another with their interface."""

from pabal.registry._client import (
    RegisteredSchema,
    RegistryClient,
    RegistryError,
    RegistryUnavailableError,
)

__all__ = ["RegisteredSchema", "RegistryClient", "RegistryError", "RegistryUnavailableError"]
