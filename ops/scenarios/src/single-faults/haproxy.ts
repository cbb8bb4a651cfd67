/** Adapts the guide's HAProxy configuration to a worker. */
import { must } from "@patina/base";
import { manualBlocks } from "@patina/testkit";

/** `release` is the directory of the release whose guide to follow. */
export function guideConfigOf(release: string): string {
  return must(manualBlocks("integrate/proxies#haproxy", "haproxy", release)[0], "HAProxy's block");
}

/** Replaces the addresses of the name servers in their order, and leaves out the lines for which none is left. */
export function withResolvers(config: string, resolvers: readonly string[]): string {
  const left = [...resolvers];
  const adapted = config.replaceAll(/^( *nameserver \S+) \S+.*\n/gm, (_, start: string) =>
    left.length === 0 ? "" : `${start} ${left.shift()}\n`,
  );
  if (left.length === resolvers.length) throw new Error("the guide's HAProxy configuration has no nameserver");
  return adapted;
}

export function portOf(config: string): number {
  return Number(must(/^ *bind 127\.0\.0\.1:(\d+)/m.exec(config)?.[1], "a port in the guide's HAProxy configuration"));
}
