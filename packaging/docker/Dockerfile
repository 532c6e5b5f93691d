# tests/install/package_managers_test.sh runs these commands without a Docker engine.
# An image with the kvserver and raftctl. Build it in the project's folder:
#
#   docker build --file packaging/docker/Dockerfile --tag kvserver .
FROM debian:13 AS build
# Debian's GCC and CMake are too old, so micromamba gets those of conda-forge.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY . /libraft
WORKDIR /libraft
RUN scripts/setup.sh --tools && scripts/package.sh

FROM debian:13-slim
RUN --mount=from=build,source=/libraft/build/packages/deb,target=/deb \
    apt-get update && \
    apt-get install --yes --no-install-recommends /deb/libraft-cpp0*.deb /deb/libraft-cpp-kvserver*.deb \
      /deb/libraft-cpp-tools*.deb && \
    rm -rf /var/lib/apt/lists/* && \
    install --directory --owner=_kvserver --group=_kvserver /var/lib/kvserver
ENV KV_BIND=0.0.0.0 RAFT_DATA_DIR=/var/lib/kvserver
VOLUME /var/lib/kvserver
USER _kvserver
ENTRYPOINT ["kvserver"]
