/** The compiler keeps the output of a deleted source file, and the packages would ship its declarations. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";

/** Removes each of the workspace's `dist/NAME.d.ts` that has no `src/NAME.ts`. */
export function removeStaleTypes(workspace) {
  const dist = join(workspace, "dist");
  if (!existsSync(dist)) return;
  for (const name of readdirSync(dist).filter((it) => it.endsWith(".d.ts"))) {
    if (!existsSync(join(workspace, "src", name.replace(/\.d\.ts$/, ".ts")))) rmSync(join(dist, name));
  }
}
