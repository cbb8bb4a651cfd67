/** Where the members of a cluster run and listen: on loopback, or in the network of a sandbox. */
import { freePorts } from "@patina/security/testing";

export interface Places {
  gossipOf(index: number): string;
  apiOf(index: number): string;
  /** The command prefix that runs a program where a member runs. Empty without namespaces. */
  within(index: number): readonly string[];
}

/** Finds addresses for this many agents. */
export async function placesOnLoopback(size: number): Promise<Places> {
  const port = await freePorts(2 * size);
  return {
    gossipOf: (index) => `127.0.0.1:${port + 2 * index}`,
    apiOf: (index) => `127.0.0.1:${port + 2 * index + 1}`,
    within: () => [],
  };
}
