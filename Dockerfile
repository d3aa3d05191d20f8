# lockwarden as an image. `npm run image` builds it; docs/reference/installation.md#the-image says what is in it and how to change the base.

# The runtime image: any with Node 26 or later in PATH, or in /nodejs/bin as in distroless images.
# `npm run image` replaces both defaults by the exact version in tools/image/base/Dockerfile.
ARG BASE=node:26-trixie-slim
# The build image: any with Node 26 or later and npm. For a `prebuilt` program, a shell is enough.
ARG BUILDER=node:26-trixie-slim

FROM ${BUILDER} AS program
# `built` here, or `prebuilt` by `npm run build:image` outside, if containers cannot reach a registry.
ARG PROGRAM=built
WORKDIR /work
COPY package.json package-lock.json .npmrc ./
COPY packages/election/package.json packages/election/
RUN [ "${PROGRAM}" = prebuilt ] || npm ci --ignore-scripts
# .dockerignore limits this to the sources, and build/image if it exists.
COPY . .
RUN [ "${PROGRAM}" = prebuilt ] || node tools/image/program.ts

FROM ${BASE}
ARG VERSION=""
ARG REVISION=""
ARG SOURCE=""
LABEL org.opencontainers.image.title="lockwarden" \
      org.opencontainers.image.description="A validating admission webhook that makes the Kubernetes API server reject takeovers that break leader-election lease semantics" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.source="${SOURCE}"
# One malloc arena uses less memory than glibc's default, and Node's threads allocate little.
ENV NODE_ENV=production \
    MALLOC_ARENA_MAX=1 \
    PATH=${PATH}:/nodejs/bin
COPY --from=program /work/build/image /app
WORKDIR /app
# A numeric user lets the kubelet verify runAsNonRoot. This user owns no files.
USER 65532:65532
# Without a shell, Node receives SIGTERM itself. The flags keep memory low: the young heap stays small,
# and V8 does not conclude from the first list that the objects of every renewal live long.
ENTRYPOINT ["node", "--max-semi-space-size=8", "--no-allocation-site-pretenuring", "/app/bin/lockwarden.js"]
CMD ["serve"]
