/**
 * Addresses for pods, which belong to no `Fleet`: each member has its own network namespace, and one bridge connects them.
 *
 *   this process 10.77.0.1 ── bridge ─┬─ link-0 ══ eth0 10.77.0.10   member 0
 *                                     ├─ link-1 ══ eth0 10.77.0.11   member 1
 */
import { mkdirSync } from "node:fs";
import { run } from "./command.ts";

const MEMBERS_MAX = 200;
const FIRST_HOST = 10;

type Port = number;

export class Network {
  /** Works only in a sandbox, where the kernel removes everything at the end. */
  constructor(members: number) {
    if (members > MEMBERS_MAX) throw new Error(`at most ${MEMBERS_MAX} members fit into the network`);
    run("mount", ["-t", "tmpfs", "none", "/run"]); // `ip netns` keeps its names there.
    mkdirSync("/run/netns");
    const hub = ["link set lo up", "link add hub type bridge", "addr add 10.77.0.1/24 dev hub", "link set hub up"];
    run("ip", ["-batch", "-"], lines(hub));
    for (let port = 0; port < members; port++) addMember(port);
  }

  hostOf(port: Port): string {
    return hostOf(port);
  }

  /** The command prefix that runs a program where a member runs. */
  within(port: Port): [string, ...string[]] {
    return ["nsenter", `--net=/run/netns/${nameOf(port)}`];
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
