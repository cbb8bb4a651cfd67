/** Planted bugs in the life cycle of hosts. Each must violate the invariant that `complaint` names. */
const HOSTS = "ops/sim/src/hosts/hosts.sized.cpu.slow.test.ts";

const CONFIRMATION = "packages/endpoints/src/confirmation.ts";

/** Each removes one guard of the demotion of unconfirmed workers. */
export const PLANTED_DEMOTIONS = [
  {
    name: "demotion: any number of workers is demoted",
    file: CONFIRMATION,
    from: "UNCONFIRMED_SHARE_MAX = 1 / 3;",
    to: "UNCONFIRMED_SHARE_MAX = 1;",
  },
  {
    name: "demotion: a short delay is enough",
    file: "packages/endpoints/src/confirmation.ts",
    from: "this.#isLagging && observer.isCurrent",
    to: "peer.isLate && observer.isCurrent",
  },
  {
    name: "demotion: a new process inherits the flaps of the last one",
    file: "packages/endpoints/src/confirmation.ts",
    from: "boot === this.#boot ? this : new PeerTrouble(boot, this.#deadAtMs)",
    to: "this",
  },
  {
    name: "demotion: a restarted worker returns before its leases are known",
    file: "packages/endpoints/src/confirmation.ts",
    from: "leasesMs: 15_000",
    to: "leasesMs: 0",
  },
  {
    name: "demotion: unknown leases count as valid where no worker is demoted",
    file: "regional/src/machines/lease-states.ts",
    from: "areUnknown || isAmongLapses",
    to: "areUnknown && isAmongLapses",
  },
  {
    name: "demotion: a minority revives hosts that it has declared dead",
    file: "packages/endpoints/src/host-verdict.ts",
    from: 'if (before.forRemoval !== "silent") return true;',
    to: "return true;",
    test: "packages/endpoints/src/worker-health.test.ts",
  },
].map((bug) => ({ test: "ops/sim/src/hosts/demotion.sized.cpu.slow.test.ts", ...bug }));

export const PLANTED_FAILOVERS = [
  {
    name: "failover: only a direct datagram revives a member",
    file: "packages/membership/src/receiver.ts",
    from: "if (verifiedReturn !== undefined) memberStates.acceptReturn(verifiedReturn, now);",
    to: "",
    complaint: /a running host stays hidden after its pause/,
  },
  {
    name: "failover: a verdict from an isolation counts without a second check",
    file: "packages/endpoints/src/region-reach.ts",
    from: "RECHECK_MS = 5000;",
    to: "RECHECK_MS = 0;",
  },
  {
    name: "failover: the failed probes of one isolation slow the next",
    file: "packages/membership/src/probe.ts",
    from: "this.#health.forgetFailures();",
    to: "",
  },
  {
    name: "failover: one dead member makes its peers seem isolated",
    file: "packages/membership/src/health.ts",
    from: "confirmedTarget ?? false",
    to: "false",
    complaint: /one death slows the detection of the next/,
  },
  {
    name: "failover: suspicions take more than the room that is left",
    file: CONFIRMATION,
    from: "reported.size < countMax && ",
    to: "",
  },
].map((bug) => ({ ...bug, test: "ops/sim/src/hosts/failover.sized.cpu.slow.test.ts" }));

export const PLANTED_HOSTS = [
  {
    name: "hosts: a minority hides hosts that the routers hear",
    file: "packages/endpoints/src/host-verdict.ts",
    from: "!hasDeparted && !isOnRoll &&",
    to: "!hasDeparted &&",
    complaint: /served: /,
  },
  {
    name: "hosts: a minority keeps dead machines passing",
    file: "packages/endpoints/src/host-verdict.ts",
    from: "return reach.roll?.isWhole === true &&",
    to: "return reach.roll === null &&",
    complaint: /dead: /,
  },
  {
    name: "hosts: doubt revives a dead machine",
    file: "packages/endpoints/src/host-verdict.ts",
    from: "(before.isDefinitelyDown || isSilenceConclusive(host))",
    to: "isSilenceConclusive(host)",
    complaint: /revived: /,
  },
  {
    name: "hosts: a handed-over row is dropped with the host that had the name",
    file: "packages/endpoints/src/worker-hosts.ts",
    from: "host === rowHost || host.namedMs <= writtenMs",
    to: "host === rowHost",
    complaint: /kept: /,
  },
  {
    name: "hosts: status is silent about a row that no host vouches for",
    file: "regional/src/machines/former-hosts.ts",
    from: "return areAllRemoved(orders, row.claimants);",
    to: "return true;",
    complaint: /reported: /,
  },
  {
    name: "hosts: a drain does not hold for a new host of its name",
    file: "packages/endpoints/src/worker-orders.ts",
    from: "if (drain !== undefined) return",
    to: "if (drain !== undefined && nodes.length === 1) return",
    complaint: /drained: /,
  },
  {
    name: "hosts: a new agent is ready before it holds its name",
    file: "regional/src/workers/own-name.ts",
    from: "if (conflict !== undefined) return conflict.message;",
    to: "",
    complaint: /ready: /,
  },
  {
    name: "hosts: removed hosts take their name from each other",
    file: "regional/src/workers/own-name.ts",
    from: 'if (this.#workers.stateOf(nodeId) === "removed") return [];',
    to: "",
    complaint: /quiet: /,
  },
  {
    name: "hosts: a router that hears no other routers allows a drop",
    file: "packages/placement/src/publishers.ts",
    from: "const forMs = hearsMost ?",
    to: "const forMs = true ?",
    complaint: /one-sided: /,
  },
  {
    name: "hosts: an agent vouches for the former hosts of its own name",
    file: "regional/src/machines/former-hosts.ts",
    from: "if (!wasNameReused ||",
    to: "if (worker === this.#daemon.database.owners.self.worker || !wasNameReused ||",
    complaint: /agreed: /,
  },
].map((bug) => ({ ...bug, test: HOSTS }));
