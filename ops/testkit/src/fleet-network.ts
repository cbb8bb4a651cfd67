/** What a fleet needs from its network. `Loopback` imitates one inside Node, and `RealNetwork` builds one in the kernel. */
import type { Environment } from "./processes/commands.ts";

export type Ports = Readonly<Record<"gossip" | "api" | "dns" | "consul" | "corrosion" | "postgres" | "xds", number>>;

/** The computer of one host, without its programs. */
export interface Computer {
  readonly ip: string;
  /** The address at which its agent listens. */
  readonly listensAt: string;
  /** The command prefix that runs a program there. */
  readonly within: readonly string[];
  /** For Node programs there. */
  readonly env: Environment;
  /** Sets its wall clock so far ahead of the fleet's. Resolves when running programs see that. */
  setClock(aheadMs: number): Promise<void>;
  /** Neither does anything if the computer is in that state. */
  powerOn(): void;
  powerOff(): void;
  fillDisk(freeMegabytes: number): void;
  protectDisk(): void;
  freeDisk(): void;
}

/** Hosts are given by their addresses. */
export interface FleetNetwork {
  /** All hosts have the same. */
  readonly ports: Ports;
  /** The ports of a router that shares a worker's host. */
  readonly sharingPorts: Ports;
  /** The address at which hosts reach a server of this process. */
  readonly operatorIp: string;
  /** `dir` is for the host's files, and its folder `disk` for the agent's data. */
  addComputer(name: string, dir: string): Computer;
  /** Cuts both directions between these hosts and those. Without `those`, from all others, also from later ones. */
  cut(these: readonly string[], those?: readonly string[]): Promise<void>;
  /** Sets the round trip between these hosts and those, half of it in each direction. */
  delay(these: readonly string[], those: readonly string[], roundTripMs: number): Promise<void>;
  heal(): Promise<void>;
  close?(): Promise<void>;
}
