"""The settings of nodes and clients, with TLS, logins and ACLs or without them."""

from pabal._protocol.acls import Acl
from pabal.cluster._certificates import CertificateAuthority
from support.kdc import SERVICE

MECHANISM = "SCRAM-SHA-512"
PASSWORD = "secret"


class NoLogins:
    format_arguments = ()

    def add_user(self, admin, user):
        pass

    def for_nodes(self):
        return {"listener.security.protocol.map": "BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT"}

    def for_java(self, user):
        return {}

    for_librdkafka = for_pabal = for_java


class Logins:
    """Clients and followers log in with SCRAM. Controllers demand a certificate."""

    format_arguments = ("--add-scram", f"{MECHANISM}=[name=admin,password={PASSWORD}]")

    def __init__(self, directory):
        authority = CertificateAuthority(directory, "authority")
        self._trusted = str(authority.certificate)
        self._key = str(authority.issue(directory / "node.pem", "node", ["127.0.0.1", "localhost"]))

    def add_user(self, admin, user):
        """Adds a user who may use the names that begin with the user's own."""
        admin.set_user(user, PASSWORD, mechanisms=[MECHANISM])
        kinds = ("topic", "group", "transactional_id")
        admin.create_acls([Acl(user, "all", kind, user, pattern="prefixed") for kind in kinds])

    def for_nodes(self):
        return {
            "listener.security.protocol.map": "BROKER:SASL_SSL,CONTROLLER:SSL",
            "listener.name.controller.ssl.client.auth": "required",
            f"listener.name.broker.{MECHANISM.lower()}.sasl.jaas.config": _jaas("admin"),
            "sasl.enabled.mechanisms": MECHANISM,
            "sasl.mechanism.inter.broker.protocol": MECHANISM,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self._key,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self._trusted,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin;User:CN=node",
        }

    def for_java(self, user):
        return {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": MECHANISM,
            "sasl.jaas.config": _jaas(user),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self._trusted,
        }

    def for_librdkafka(self, user):
        return {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": MECHANISM,
            "sasl.username": user,
            "sasl.password": PASSWORD,
            "ssl.ca.location": self._trusted,
        }

    def for_pabal(self, user):
        return {name.replace(".", "_"): text for name, text in self.for_librdkafka(user).items()}


class KerberosLogins(Logins):
    """Nodes and clients log in with Kerberos, except librdkafka, whose wheel has no GSSAPI."""

    def __init__(self, directory, realm):
        super().__init__(directory)
        self._realm = realm

    def for_nodes(self):
        return super().for_nodes() | {
            "listener.security.protocol.map": "BROKER:SASL_SSL,CONTROLLER:SASL_PLAINTEXT",
            "listener.name.broker.gssapi.sasl.jaas.config": self._realm.jaas(SERVICE),
            "listener.name.controller.gssapi.sasl.jaas.config": self._realm.jaas(SERVICE),
            "listener.name.controller.sasl.enabled.mechanisms": "GSSAPI",
            "sasl.enabled.mechanisms": f"GSSAPI,{MECHANISM}",
            "sasl.mechanism.inter.broker.protocol": "GSSAPI",
            "sasl.kerberos.service.name": "kafka",
            "sasl.kerberos.principal.to.local.rules": "RULE:[2:$1](kafka)s/.*/admin/,DEFAULT",
        }

    def for_java(self, user):
        return super().for_java(user) | {
            "sasl.mechanism": "GSSAPI",
            "sasl.jaas.config": self._realm.jaas(user),
            "sasl.kerberos.service.name": "kafka",
        }

    def for_pabal(self, user):
        return self._realm.login(user, "SASL_SSL") | {"ssl_ca_location": self._trusted}


def _jaas(user):
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    return f'{module} required username="{user}" password="{PASSWORD}";'
