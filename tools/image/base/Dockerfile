# The base that lockwarden's tools pass to the real Dockerfile. It stands here because Dependabot reads no ARG, and Docker's
# legacy builder would pull the image of an unused stage.
# It has no digest yet, because none has been checked against the registry. The first release adds one, which Dependabot then updates.
FROM node:26.15.1-trixie-slim
