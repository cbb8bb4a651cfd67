/** Host names that need neither root nor a name server: `iad-2.127-0-1-5.test` has the address in its second label. */
import dns from "node:dns";
import { syncBuiltinESMExports } from "node:module";

/** Is `system` for the programs of a host that has a name server. */
export const RESOLVER_VARIABLE = "TESTKIT_RESOLVER";

const NAME = /\.((?:127|10)-\d+-\d+-\d+)\.test\.?$/;

let isResolving = false;

export function hostNameOf(label: string, ip: string): string {
  return `${label}.${ip.replaceAll(".", "-")}.test`;
}

/** Other names, and addresses, stay as they are. */
export function ipOf(host: string): string {
  return NAME.exec(host)?.[1]?.replaceAll("-", ".") ?? host;
}

/** Lets this thread look these names up, as entries in /etc/hosts would. */
export function resolveHostNames(): void {
  if (isResolving) return;
  isResolving = true;
  for (const resolver of [dns, dns.promises]) {
    resolver.lookup = new Proxy(resolver.lookup, {
      apply: (lookup, self, [host, ...rest]: [string, ...unknown[]]) =>
        Reflect.apply(lookup, self, [ipOf(host), ...rest]),
    });
  }
  syncBuiltinESMExports();
}
