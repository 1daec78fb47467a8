# The image of a Henge node. Build it from the root of a clone:
#
#   docker build --file deploy/container/Dockerfile --build-arg HENGE_COMMIT=$(git rev-parse HEAD) --tag henge .
#
# docs/operating/deployment.md says how to run it.
#
# Any image with Node.js will do for RUN_IMAGE, with glibc or musl. BUILD_IMAGE also needs g++.
ARG BUILD_IMAGE=docker.io/library/node:24-bookworm
ARG RUN_IMAGE=docker.io/library/node:24-bookworm-slim

FROM ${BUILD_IMAGE} AS build
WORKDIR /source
COPY . .
# The commit that `henge --version` shows. The build cannot find it out, because .git is not copied.
ARG HENGE_COMMIT
# Builds and installs the server's package, with the native part for this processor.
RUN npm run package \
  && npm install --prefix /henge --no-audit --no-fund ./dist-packages/henge-server-*.tgz

FROM ${RUN_IMAGE}
# Lua 5.1, for --scripts. A node runs without it, so an image with another package manager still builds.
RUN if command -v apk; then apk add --no-cache lua5.1-libs; \
  elif command -v apt-get; then \
    apt-get update && apt-get install -y --no-install-recommends liblua5.1-0 && rm -rf /var/lib/apt/lists/*; \
  else echo 'warning: --scripts needs the Lua 5.1 library in RUN_IMAGE' >&2; fi
COPY --from=build /henge/node_modules /henge/node_modules
# Like /tmp, the home folder is open to whichever user the container runs as.
RUN ln -s /henge/node_modules/henge-server/dist/cli/main.js /usr/local/bin/henge \
  && mkdir -p /var/lib/henge && chown 1000:1000 /var/lib/henge && chmod 1777 /var/lib/henge
USER 1000:1000
# With HENGE_IN_CONTAINER, a node warns if it is left listening on loopback.
ENV HOME=/var/lib/henge NODE_ENV=production HENGE_IN_CONTAINER=true
# 6379 is for Redis clients, with HENGE_REDIS=0.0.0.0:6379.
EXPOSE 6379 7411 7480
HEALTHCHECK --interval=10s --start-period=60s CMD ["henge", "healthcheck"]
# A stopping node hands its slots over and waits up to 30 s for its clients, so use: docker stop --time 45
ENTRYPOINT ["henge"]
CMD ["serve"]
