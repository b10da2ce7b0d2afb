# Image of Quorate with the variables, volumes and scripts of ZooKeeper's official image. Run in the repository's root:
#
#   docker build --file packaging/image/Dockerfile --tag quorate .
#
# `--build-context build=DIR` uses the program `quorate` in DIR instead of compiling it.
# `--build-arg QUORATE_BUILD_COMMIT=$(git rev-parse HEAD)` puts the commit into `quorate --version`.

FROM rust:1-slim-bookworm AS build
WORKDIR /source
COPY . .
ARG QUORATE_BUILD_COMMIT
RUN CARGO_PROFILE_DIST_STRIP=symbols cargo build --locked --profile dist --package quorate --bin quorate --features otel \
    && mv target/dist/quorate /quorate

FROM debian:12-slim
# Kerberos remembers logins in a file, also if the root file system is read-only.
ENV ZOO_CONF_DIR=/conf \
    ZOO_DATA_DIR=/data \
    ZOO_DATA_LOG_DIR=/datalog \
    ZOO_LOG_DIR=/logs \
    ZOOCFGDIR=/conf \
    KRB5RCACHEDIR=/dev/shm \
    PATH=/opt/quorate/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# Health checks of existing containers call nc and wget. A new volume gets the mode of its directory here, and has to
# work with any `--user`.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates libgssapi-krb5-2 netcat-openbsd wget \
    && apt-get clean && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 1000 zookeeper \
    && useradd --uid 1000 --gid zookeeper --home-dir /data --no-create-home zookeeper \
    && install --directory --owner zookeeper --group root --mode 775 /conf \
    && install --directory --owner zookeeper --group root --mode 777 /data /datalog /logs
COPY --from=build /quorate /opt/quorate/bin/
COPY bin /opt/quorate/bin
COPY packaging/image/docker-entrypoint.sh /
COPY --chown=zookeeper packaging/image/zookeeper-env.sh /conf/
WORKDIR /opt/quorate
VOLUME ["/data", "/datalog", "/logs"]
# ZooKeeper's ports, then those of `quorate serve`.
EXPOSE 2181 2888 3888 8080 7180 7181 7182
ENTRYPOINT ["/docker-entrypoint.sh"]
CMD ["zkServer.sh", "start-foreground"]
