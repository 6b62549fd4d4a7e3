# Three images of one build, each with Node, its libraries and what it runs; no shell, no npm:
#
#     docker build --target sidecar -t spillway-sidecar .        (operator, sidecar, example)
#
# Twice the same from the same sources and base image: `SOURCE_DATE_EPOCH=0 docker buildx build --output
# type=image,rewrite-timestamp=true`, or `buildah bud --timestamp 0`.

# Schedules follow the time zone rules of this Node, so it is that of package.json. Dependabot updates it.
FROM node:26.15.1-trixie-slim AS node-image

FROM node-image AS build
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY rolldown.config.ts tsconfig.json ./
COPY tools/licences.ts tools/
COPY clients/typescript clients/typescript
COPY examples examples
COPY operator operator
COPY proto/gen proto/gen
COPY resources resources
COPY runtime runtime
COPY sidecar sidecar
RUN npm run --silent bundle \
 && mkdir /lmdb && cd node_modules \
 && find lmdb @lmdb @harperfast/extended-iterable detect-libc node-gyp-build-optional-packages ordered-binary \
      weak-lru-cache -type f -not -path '*/test*' -not -path '*/.*' \
      \( -name '*.js' -o -name '*.cjs' -o -name package.json -o -name LICENSE -o -name COPYRIGHT \
         -o -name node.napi.glibc.node \) \
      -exec cp --parents -t /lmdb {} + \
 && cd .. \
 && node -p "const {name,version,license,type,imports}=require('./package.json'); \
      JSON.stringify({name,version,license,type,imports})" > dist/package.json

# Node with the libraries that it is linked to, and libresolv for sharp's, at the places they had.
# Their licences come along. Scanners find Debian's packages in status.d, as in a distroless image.
FROM node-image AS runtime
RUN mkdir -p /runtime/etc /runtime/tmp /runtime/var/lib/dpkg/status.d && cd /runtime \
 && ldd /usr/local/bin/node | grep -o '/[^ ]*' | xargs -I{} cp -L --parents {} . \
 && cp -L --parents /lib/*/libresolv.so.2 . \
 && cp --parents /usr/local/bin/node /etc/nsswitch.conf . \
 && cp -rL --parents /usr/local/LICENSE /usr/share/doc/libc6/copyright /usr/share/doc/gcc-*-base/copyright \
      /usr/share/common-licenses /etc/os-release . \
 && for name in libatomic1 libc6 libgcc-s1 libstdc++6; do dpkg --status $name > var/lib/dpkg/status.d/$name || exit; done \
 && echo 'spillway:x:65532:65532::/:/sbin/nologin' > etc/passwd \
 && echo 'spillway:x:65532:' > etc/group \
 && chmod 1777 tmp

FROM scratch AS base
ARG VERSION=0.1.0
COPY --from=runtime /runtime /
COPY --from=build /src/dist/package.json /app/package.json
COPY LICENSE /app/LICENSE
ENV PATH=/usr/local/bin NODE_ENV=production
WORKDIR /app
USER 65532:65532
LABEL org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"

FROM base AS operator
COPY --from=build /src/dist/bundle/operator /app/operator
# glibc would retain free memory in an arena for each thread.
ENV MALLOC_ARENA_MAX=1
ENTRYPOINT ["node", "/app/operator/main.js"]
LABEL org.opencontainers.image.title="spillway-operator" \
      org.opencontainers.image.description="Makes a cluster match its Demands and Capabilities"

FROM base AS example
COPY --from=build /src/node_modules/sharp /app/node_modules/sharp
COPY --from=build /src/node_modules/@img /app/node_modules/@img
COPY --from=build /src/node_modules/detect-libc /app/node_modules/detect-libc
COPY --from=build /src/node_modules/semver /app/node_modules/semver
COPY --from=build /src/node_modules/@koromix /app/node_modules/@koromix
COPY --from=build /src/dist/bundle/example /app
COPY examples/thumbnails/page /app/page
ENTRYPOINT ["node"]
LABEL org.opencontainers.image.title="spillway-example" \
      org.opencontainers.image.description="A web page and workers that make thumbnails"

# The last one: what a build without a target gives.
FROM base AS sidecar
COPY --from=build /src/node_modules/@fails-components/webtransport/package.json \
     /src/node_modules/@fails-components/webtransport/LICENSE /app/node_modules/@fails-components/webtransport/
COPY --from=build /src/node_modules/@fails-components/webtransport/lib \
     /app/node_modules/@fails-components/webtransport/lib
COPY --from=build /src/node_modules/debug /app/node_modules/debug
COPY --from=build /src/node_modules/ms /app/node_modules/ms
COPY --from=build /src/node_modules/@koromix /app/node_modules/@koromix
# The Redis listener loads it at the first script.
COPY --from=build /src/node_modules/wasmoon-lua5.1/LICENSE /src/node_modules/wasmoon-lua5.1/package.json \
     /app/node_modules/wasmoon-lua5.1/
COPY --from=build /src/node_modules/wasmoon-lua5.1/dist/liblua5.1.wasm \
     /app/node_modules/wasmoon-lua5.1/dist/liblua5.1.wasm
# What keeps sessions for others loads it.
COPY --from=build /lmdb /app/node_modules
COPY --from=build /src/dist/bundle/sidecar /app/sidecar
ENV MALLOC_ARENA_MAX=1
ENTRYPOINT ["node", "/app/sidecar/main.js"]
LABEL org.opencontainers.image.title="spillway-sidecar" \
      org.opencontainers.image.description="The queue and the worker slots beside a program"
