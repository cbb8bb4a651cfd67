/** Agents with the configuration that `patina fleet add` gives users: history, owners of rows, TLS and enforced access. */
import { type FleetOptions, NO_CREDENTIALS, type Settings } from "@patina/testkit";

/** The test kit turns these interfaces on, and `patina fleet add` does not. */
export const AS_ADDED: Settings = { consul: undefined, dns: undefined, prometheus: undefined };

/** The region `iad` without routers. Clients on this computer need no credential, and an agent that fails stays down. */
export function usersRegion(size: number, settings: Settings = {}): FleetOptions {
  return {
    network: "bare",
    hosts: { iad: size },
    machines: 0,
    restarts: false,
    settings: () => ({ ...AS_ADDED, ...NO_CREDENTIALS, ...settings }),
  };
}
