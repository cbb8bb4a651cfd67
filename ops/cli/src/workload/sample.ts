/**
 * Generates the sample machines for `patina dev` and `patina tour` from a fixed seed. Their distribution follows a
 * published production trace of an inference service (Alibaba cluster-trace-gpu-v2025). There are 156 apps, of which
 * the four largest have 10.7, 7.6, 3.9 and 3.2 % of all machines, and the rest form a long tail. 69 % of the machines
 * have no GPU.
 */
import { hash32, Rng } from "@patina/base";
import type { Instance } from "./instance.ts";

export const SAMPLE = { apps: 156, machines: 2400, seed: 2025 } as const;

const LARGEST_APP_SHARES = [0.107, 0.076, 0.039, 0.032];
/**
 * Controls how quickly app sizes fall with rank. The median app gets about a sixth of a percent of all machines, and
 * the smallest gets a few.
 */
const TAIL_EXPONENT = 1.05;
const CPU_ONLY_SHARE = 0.69;
const WORDS = [
  "rank",
  "recall",
  "embed",
  "feed",
  "ads",
  "search",
  "vision",
  "audio",
  "chat",
  "score",
  "index",
  "cache",
];

export function sampleFleet(
  machines: number = SAMPLE.machines,
  apps: number = SAMPLE.apps,
  seed: number = SAMPLE.seed,
): Instance[] {
  const rng = new Rng(seed);
  return appSizes(machines, apps).flatMap((size, rank) => {
    const app = `${WORDS[hash32(`word ${rank}`) % WORDS.length]}-${rank}`;
    return Array.from({ length: size }, (_, i): Instance => {
      const isCpuOnly = rng.chance(CPU_ONLY_SHARE);
      return {
        id: `${app}-${i.toString().padStart(4, "0")}`,
        app,
        role: isCpuOnly ? "cpu" : "gpu",
        cpus: isCpuOnly ? 64 : 12,
        memoryMb: isCpuOnly ? 320 << 10 : 120 << 10,
        gpus: isCpuOnly ? 0 : 1,
      };
    });
  });
}

/** Returns the number of machines for each app, largest first. */
function appSizes(machines: number, apps: number): number[] {
  const tailShare = 1 - LARGEST_APP_SHARES.reduce((sum, share) => sum + share, 0);
  const weights = Array.from(
    { length: apps - LARGEST_APP_SHARES.length },
    (_, i) => 1 / (i + LARGEST_APP_SHARES.length) ** TAIL_EXPONENT,
  );
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const shares = [...LARGEST_APP_SHARES, ...weights.map((weight) => (weight / total) * tailShare)];
  return shares.map((share) => Math.max(1, Math.round(share * machines)));
}
