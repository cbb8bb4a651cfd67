/**
 * A network of real interfaces: each member has its own network namespace, and one bridge connects them. The kernel causes the
 * faults: nft drops packets where they arrive, and tc limits rates where they leave.
 *
 *   this process 10.77.0.1 ── bridge ─┬─ link-0 ══ eth0 10.77.0.10   member 0
 *                                     ├─ link-1 ══ eth0 10.77.0.11   member 1
 */
import { mkdirSync } from "node:fs";
import { must } from "@patina/base";
import { run } from "./command.js";

const MEMBERS_MAX = 200;
const FIRST_HOST = 10;
const GOSSIP_PORT = 7946;
const API_PORT = 8080;
/** How long packets may wait for a limited link. After this time they are dropped, as by a router. */
const LIMIT_QUEUE_MS = 400;

export type Port = number;

/** Removes one fault of the network, and leaves the others. */
export type Undo = () => void;

export class Network {
  /** By member, the rules that drop its incoming packets. */
  readonly #drops: string[][];
  readonly #limited = new Set<Port>();

  /** Works only in a sandbox, where the kernel removes everything at the end. */
  constructor(members: number) {
    if (members > MEMBERS_MAX) throw new Error(`at most ${MEMBERS_MAX} members fit into the network`);
    this.#drops = Array.from({ length: members }, () => []);
    run("mount", ["-t", "tmpfs", "none", "/run"]); // `ip netns` keeps its names there.
    mkdirSync("/run/netns");
    const hub = ["link set lo up", "link add hub type bridge", "addr add 10.77.0.1/24 dev hub", "link set hub up"];
    run("ip", ["-batch", "-"], lines(hub));
    for (const port of this.#drops.keys()) addMember(port);
  }

  hostOf(port: Port): string {
    return hostOf(port);
  }

  gossipOf(port: Port): string {
    return `${hostOf(port)}:${GOSSIP_PORT}`;
  }

  apiOf(port: Port): string {
    return `${hostOf(port)}:${API_PORT}`;
  }

  /** The command prefix that runs a program where a member runs. */
  within(port: Port): [string, ...string[]] {
    return ["nsenter", `--net=/run/netns/${nameOf(port)}`];
  }

  /** Cuts the direction from these members to those. The opposite direction stays open. */
  cut(from: readonly Port[], to: readonly Port[]): Undo {
    const hosts = from.map((port) => hostOf(port)).join(", ");
    return this.#drop(to, `ip saddr { ${hosts} } drop`);
  }

  /** Drops this percentage of the datagrams to every member. */
  loseDatagrams(percent: number): Undo {
    return this.#drop([...this.#drops.keys()], `meta l4proto udp numgen random mod 100 < ${percent} drop`);
  }

  /** Drops this percentage of all packets between members. Requests of this process are not affected. */
  losePackets(percent: number): Undo {
    const members = `${hostOf(0)}-${hostOf(this.#drops.length - 1)}`;
    return this.#drop([...this.#drops.keys()], `ip saddr ${members} numgen random mod 100 < ${percent} drop`);
  }

  /** Removes all cuts, losses and limits. */
  heal(): void {
    for (const [port, drops] of this.#drops.entries()) if (drops.splice(0).length > 0) this.#filter(port);
    for (const port of this.#limited)
      for (const [device, ...at] of ends(port)) run("tc", [...at, "qdisc", "del", "dev", device, "root"]);
    this.#limited.clear();
  }

  /** Limits the rate to and from a member, in the notation of tc: `1mbit`. */
  limit(port: Port, rate: string): void {
    const bucket = ["rate", rate, "burst", "16kb", "latency", `${LIMIT_QUEUE_MS}ms`];
    for (const [device, ...at] of ends(port))
      run("tc", [...at, "qdisc", "add", "dev", device, "root", "tbf", ...bucket]);
    this.#limited.add(port);
  }

  #drop(ports: readonly Port[], rule: string): Undo {
    for (const port of ports) {
      must(this.#drops[port], "a member of this network").push(rule);
      this.#filter(port);
    }
    return () => {
      for (const port of ports) {
        const rules = must(this.#drops[port], "a member of this network");
        const at = rules.indexOf(rule);
        if (at === -1) continue; // `heal` has removed it.
        rules.splice(at, 1);
        this.#filter(port);
      }
    };
  }

  #filter(port: Port): void {
    const [program, ...args] = [...this.within(port), "nft", "-f", "-"] as const;
    const chain = ["chain arriving {", "type filter hook input priority 0", ...(this.#drops[port] ?? []), "}"];
    run(
      program,
      args,
      lines(["add table inet faults", "delete table inet faults", "table inet faults {", ...chain, "}"]),
    );
  }
}

function addMember(port: Port): void {
  const [name, link] = [nameOf(port), linkOf(port)];
  run("ip", ["netns", "add", name]);
  run(
    "ip",
    ["-batch", "-"],
    lines([`link add ${link} type veth peer name eth0 netns ${name}`, `link set ${link} master hub up`]),
  );
  const host = `addr add ${hostOf(port)}/24 dev eth0`;
  run("ip", ["-n", name, "-batch", "-"], lines(["link set lo up", host, "link set eth0 up"]));
}

/** Both ends of a member's link, since each can only limit what it sends. */
function ends(port: Port): [device: string, ...at: string[]][] {
  return [["eth0", "-n", nameOf(port)], [linkOf(port)]];
}

function hostOf(port: Port): string {
  return `10.77.0.${FIRST_HOST + port}`;
}

function nameOf(port: Port): string {
  return `member-${port}`;
}

function linkOf(port: Port): string {
  return `link-${port}`;
}

function lines(of: readonly string[]): string {
  return `${of.join("\n")}\n`;
}
