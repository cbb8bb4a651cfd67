/**
 * Describes one simulated machine in the workloads that `patina dev` and `patina tour` load. Its region and address are
 * derived from hashes, so every run places the machine in the same way.
 */
import { hash32, must, rendezvous } from "@patina/base";

export interface Instance {
  readonly id: string;
  readonly app: string;
  readonly role: string;
  readonly cpus: number;
  readonly memoryMb: number;
  readonly gpus: number;
}

/**
 * Chooses an app's regions by its size: one region for fewer than ten machines, two for fewer than a hundred, and so
 * on. Small apps therefore run in one place, and large ones everywhere.
 */
function regionsOfApp(app: string, size: number, regions: readonly string[]): string[] {
  const count = Math.min(regions.length, 1 + Math.floor(Math.log10(Math.max(1, size))));
  return rendezvous(app, regions).slice(0, count);
}

/** Chooses one of the app's regions for a machine. `size` is the app's number of machines. */
export function regionOfInstance(instance: Instance, size: number, regions: readonly string[]): string {
  const candidates = regionsOfApp(instance.app, size, regions);
  return must(candidates[hash32(`${instance.app}/${instance.id}`) % candidates.length], "a region");
}

export function insertStatement(
  { id, app, role, cpus, memoryMb, gpus }: Instance,
  worker: string,
  state: string,
): unknown {
  const address = `10.${hash32(id) % 250}.${hash32(id, 1) % 250}.${1 + (hash32(id, 2) % 250)}:8080`;
  const columns = "id, app, worker, state, role, address, cpus, memory_mb, gpus";
  return [
    `INSERT INTO machines (${columns}) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET state = excluded.state`,
    [id, app, worker, state, role, address, cpus, memoryMb, gpus],
  ];
}
