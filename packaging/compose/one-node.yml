# One node, with the image of `make package`. docs/operating/containers.md has the steps.
name: rove

services:
  rove:
    image: ${ROVE_IMAGE:-rove:0.2.0}
    command: [serve, --init]
    environment:
      ROVE_ADVERTISE: ${ROVE_HOST:-localhost}:7683
    ports: ["7683:7683/tcp", "7683:7683/udp"]
    volumes: ["data:/var/lib/rove", "${ROVE_BACKUPS:-backups}:/backups"]
    restart: unless-stopped
    stop_grace_period: 60s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:
  backups:
