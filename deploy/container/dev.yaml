# `henge dev` in a container, for macOS and Windows. Start it from the root of a clone, and stop it with Ctrl-C:
#
#   docker compose --file deploy/container/dev.yaml up --build
name: henge-dev

services:
  dev:
    build: { context: ../.., dockerfile: deploy/container/Dockerfile, args: [HENGE_COMMIT] }
    command: [dev, --insecure]
    # The nodes ask for no password, so only this machine gets their ports. They advertise 127.0.0.1, so each port
    # needs the same number outside as inside.
    ports:
      - '127.0.0.1:7411-7413:7411-7413' # clients
      - '127.0.0.1:7480-7482:7480-7482' # dashboards
      - '127.0.0.1:7379-7381:7379-7381' # Redis clients
      - '127.0.0.1:7279-7281:7279-7281' # Redis Cluster clients
    # Reaps the workers of a node that was killed.
    init: true
    stop_grace_period: 20s
