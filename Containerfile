# The broker of this project in a container: docker build --tag localhost/rpk:latest --file Containerfile .
FROM docker.io/library/python:3.14-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends gcc git libc6-dev && rm -rf /var/lib/apt/lists/*
# With .git, from which the build takes the version.
COPY . /source
# More of pyproject.toml's optional packages, separated by commas: --build-arg EXTRAS=query,iceberg
ARG EXTRAS=tiered
# Unlike --constraint, the variables also lock the tools that build the package.
ENV PIP_CONSTRAINT=/source/requirements.lock PIP_BUILD_CONSTRAINT=/source/requirements.lock
RUN python -m venv /opt/rpk && /opt/rpk/bin/pip install --no-cache-dir "/source[tiered,kubernetes,$EXTRAS]" && touch /opt/rpk/.image

FROM docker.io/library/python:3.14-slim
# Health checks call curl, and the Helm chart's user sidecar calls inotifywait.
RUN apt-get update && apt-get install -y --no-install-recommends curl inotify-tools && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/rpk /opt/rpk
# Where scripts and test libraries written for Redpanda's image look for them.
COPY tools/entrypoint.sh /entrypoint.sh
RUN chmod 755 /entrypoint.sh && ln -s /opt/rpk/bin/rpk /usr/bin/rpk && mkdir -p /etc/redpanda /var/lib/redpanda/data
# The sections keep both services on when a script adds Kafka listeners with "rpk redpanda config set".
RUN printf 'pandaproxy: {}\nschema_registry: {}\n' > /etc/redpanda/redpanda.yaml
# An arbitrary UID, as OpenShift assigns, belongs to group 0.
RUN chmod -R g=u /etc/redpanda /var/lib/redpanda
ENV PATH=/opt/rpk/bin:$PATH
ENTRYPOINT ["/entrypoint.sh"]
CMD ["redpanda", "start"]
