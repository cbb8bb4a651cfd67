/** A planted bug is a deliberate change of the source, which proves that a test can fail. `ops/dev/mutants/` lists them. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";

export interface PlantedBug {
  readonly name: string;
  /** The source file in which the text `from` becomes `to`. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
  /** The test file that must then fail, at its full size. */
  readonly test: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The failure that the test must report. A bug that is meant to hang names its timeout here: no other timeout counts. */
  readonly complaint?: RegExp;
}

export async function loadPlantedBugs(root: string): Promise<readonly PlantedBug[]> {
  const list = pathToFileURL(join(root, "ops/dev/mutants/planted.mjs")).href;
  return ((await import(list)) as { PLANTED: readonly PlantedBug[] }).PLANTED;
}

/** Throws unless the text to replace occurs exactly once. */
export function withBug(source: string, { name, file, from, to }: PlantedBug): string {
  const places = source.split(from).length - 1;
  if (places === 1) return source.replace(from, () => to);
  throw new Error(`"${name}": the text to replace is ${places} times in ${file}; adjust it in ops/dev/mutants/`);
}
