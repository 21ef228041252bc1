#include "kerberos/identity.h"

#include "security/text.h"

namespace pabal::kerberos {

Result<Identity> Identity::read(const security::Settings& settings,
                                const security::Settings& jaas) {
    using security::invalid_setting;
    Identity identity;
    identity.principal = settings.text("sasl.kerberos.principal", jaas.text("principal"));
    identity.cache = jaas.text("ticketCache");
    identity.host = settings.text("sasl.kerberos.domain.name");

    // Java tries the cache before the keytab, which matters only if the entry names no principal.
    const bool uses_cache = jaas.boolean("useTicketCache");
    if (settings.has("sasl.kerberos.keytab")) {
        identity.keytab = settings.text("sasl.kerberos.keytab");
    } else if (jaas.boolean("useKeyTab") && !(uses_cache && identity.principal.empty())) {
        identity.keytab = jaas.text("keyTab");
    } else if (!uses_cache && (settings.has("sasl.jaas.config") || !jaas.values.empty())) {
        return invalid_setting(
            "GSSAPI cannot ask for a password: give Krb5LoginModule the option useKeyTab=true or "
            "useTicketCache=true");
    }
    if (identity.keytab && security::to_lower(*identity.keytab).starts_with("file:"))
        identity.keytab->erase(0, std::string_view("file:").size());

    const std::string in_jaas = jaas.text("serviceName");
    identity.service = settings.text("sasl.kerberos.service.name");
    if (identity.service.empty()) identity.service = in_jaas.empty() ? "kafka" : in_jaas;
    if (!in_jaas.empty() && in_jaas != identity.service)
        return invalid_setting("sasl.kerberos.service.name is " + identity.service +
                               ", but the JAAS entry has the serviceName " + in_jaas);
    return identity;
}

}  // namespace pabal::kerberos
