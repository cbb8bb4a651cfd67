#!/bin/sh
# Rewrites an nginx upstream and reloads nginx whenever an app's endpoint list changes. Replace `hello` with the app,
# and `iad` with the proxy's region. See ops/guide/integrate/proxies.md#generating-an-upstream.
patina apps resolve hello --watch --near iad -o json |
jq --unbuffered -r '
  # The list has all regions. If it has no shares, the first region gets all traffic.
  .[0].region as $first | map(.share //= (if .region == $first then 1 else 0 end) | select(.share > 0)
    | "server \(.host | if contains(":") then "[\(.)]" else . end):\(.port // 80) weight=\(.share * 1000 | ceil);")
  | join(" ")' |
while read -r servers; do
  [ "$servers" = "${last-none}" ] && continue
  last=$servers
  echo "upstream hello { ${servers:-server 127.0.0.1:1 down;} }" > /etc/nginx/conf.d/hello-upstream.conf
  nginx -s reload
done
