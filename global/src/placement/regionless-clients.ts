/**
 * Warns while proxies ask this router for a local app without naming their region. Such a proxy gets no list, so it
 * keeps its last one, which may have another region's machines. Traefik even drops all its other services.
 */
import { printable } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { RegionalContext } from "@patina/features";
import { monotonicMs } from "@patina/system";

/** How long a declined lookup is reported. This is longer than the interval at which proxies poll or retry. */
const REPORTED_FOR_MS = 60_000;

/** Returns the function to call for each declined lookup. */
export function watchRegionlessClients(daemon: Daemon): NonNullable<RegionalContext["onCallerUnknown"]> {
  let last: { readonly app: string; readonly protocol: string; readonly atMs: number } | undefined;
  daemon.watchFinding("regionless-clients", () => {
    if (last === undefined || monotonicMs() - last.atMs > REPORTED_FOR_MS) return undefined;
    return `a client of ${last.protocol} asks for the local app ${printable(last.app)} without naming its region`;
  });
  return (app, protocol) => void (last = { app, protocol, atMs: monotonicMs() });
}
