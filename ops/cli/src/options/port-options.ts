/** The flags that choose an agent's ports, for `patina fleet add` and for a host that enrols. */
import { CHOSEN_PORTS, type ChosenPorts } from "@patina/provisioning";
import { type Command, InvalidArgumentError } from "commander";

export interface PortFlags {
  readonly apiPort?: number;
  readonly gossipPort?: number;
}

/** `condition` begins each flag's description. */
export function withPorts(command: Command, condition = ""): Command {
  const describe = (what: string, usual: number): string =>
    `${condition}the port of the agent's ${what} (default: the port that it has now, or else ${usual})`;
  return command
    .option("--api-port <port>", describe("HTTP API", 8080), parsePort)
    .option("--gossip-port <port>", describe("gossip", 7946), parsePort);
}

/** A port without a flag stays as it is in `former`. */
export function portsFrom({ apiPort, gossipPort }: PortFlags, former?: ChosenPorts): ChosenPorts {
  return { gossip: gossipPort ?? former?.gossip, api: apiPort ?? former?.api };
}

function parsePort(text: string): number {
  const { min, max } = CHOSEN_PORTS;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new InvalidArgumentError(`Write a port from ${min} to ${max}.`);
}
