/** Tells a restore whether any member of the cluster is running, by connecting to the members' addresses (seeds). */
import { whyUnreachable } from "@patina/system";

/**
 * Whether any seed has its port open. A waiting agent opens no port, so the empty agents of a lost region do not
 * mistake each other for members with data.
 */
export async function isAnyRunning(seeds: readonly string[]): Promise<boolean> {
  // `whyUnreachable` returns undefined for a seed that accepts the connection.
  return (await Promise.all(seeds.map(whyUnreachable))).includes(undefined);
}
