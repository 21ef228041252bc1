# A replacement for the images apache/kafka and confluentinc/cp-kafka. After `make wheel`:
#
#     docker build -t pabal .

# The base needs apt, and the wheel's version of Python.
ARG BASE=docker.io/library/python:3.15-slim

FROM $BASE AS system
# Health checks use curl and nc. pabal loads the library of Kerberos if a login needs it.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl libgssapi-krb5-2 \
        netcat-openbsd \
    && rm -rf /var/lib/apt/lists/*

FROM system AS package
RUN python3 -m venv /opt/pabal
COPY dist/ /wheels/
RUN /opt/pabal/bin/pip install --no-index --find-links /wheels pabal
# For backups in a bucket. `make image` downloads it, since a build may not reach an index.
RUN /opt/pabal/bin/pip install --no-index --find-links /wheels/image obstore || \
    /opt/pabal/bin/pip install --only-binary :all: 'obstore>=0.12.1'

FROM system
COPY --from=package /opt/pabal /opt/pabal

# The user, folders and commands that compose files expect of Kafka's images. Debian's sh drops
# variables with a hyphen, such as a listener's settings, so bash also runs a service's `sh -c`.
RUN set -eu; \
    useradd --uid 1000 --non-unique --create-home appuser; \
    install -d -o appuser -g root -m 775 /var/lib/kafka /var/lib/kafka/data /var/log/kafka \
        /tmp/kafka-logs /tmp/kraft-combined-logs /etc/kafka /etc/kafka/secrets \
        /opt/kafka /opt/kafka/config /mnt/shared/config; \
    ln -s /opt/pabal/bin/pabal /opt/pabal/bin/pabal-server /usr/bin/; \
    ln -s pabal /usr/bin/cub; \
    ln -sf bash /bin/sh; \
    script() { \
        mkdir -p "${1%/*}"; \
        printf '#!/bin/bash\nexec pabal %s "$@"\n' "$2" >"$1"; \
        chmod 755 "$1"; \
    }; \
    tools=$(/opt/pabal/bin/python -c 'from pabal._cli.kafka.tool import TOOLS; print(*TOOLS)'); \
    for tool in $tools; do \
        script "/usr/bin/$tool" "$tool"; \
        script "/opt/kafka/bin/$tool.sh" "$tool"; \
    done; \
    for run in /etc/kafka/docker/run /etc/confluent/docker/run; do \
        script "$run" "broker --from-environment --ready-url-file /tmp/pabal-ready-url"; \
    done
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/kafka/bin PABAL_TOOLS_WAIT=1

USER 1000
WORKDIR /home/appuser
VOLUME /var/lib/kafka/data
EXPOSE 9092
HEALTHCHECK --interval=5s --timeout=5s --start-period=2m \
    CMD curl -sS --fail-with-body --noproxy '*' "$(cat /tmp/pabal-ready-url)" || exit 1
# As in Kafka's images, there is no ENTRYPOINT, so a service's `command` replaces the broker.
# A volume at /etc/kafka would hide the other script.
CMD ["/etc/confluent/docker/run"]
