/** The names of all machines, as the examples of `infra/config` use them. */
const MACHINES: Readonly<Record<string, number>> = { iad: 3, fra: 2, global: 3 };

export const REGIONS = ["iad", "fra"] as const;

/** A further machine of iad, without an agent. */
export const SPARE = "worker-4.iad.internal";

/** The DNS names of the machines of a region, or of the global tier. */
export function hostNames(cluster: string): string[] {
  const numbers = Array.from({ length: MACHINES[cluster] ?? 0 }, (_, at) => at + 1);
  return numbers.map((number) =>
    cluster === "global" ? `global-${number}.internal` : `worker-${number}.${cluster}.internal`,
  );
}
