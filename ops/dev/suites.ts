/** Which test files `npm test` and `npm run proof` run. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const HOMES = ["packages", "regional", "global", "ops"];
const GENERATED = ["dist", "node_modules"];
const PROOFS = "*.proof.test.ts";

/** `suite` is `quick` or `proof`. With anything else, every file can be run. */
export function filesOf(suite: string | undefined, root: string): { include: string[]; exclude: string[] } {
  const exclude = GENERATED.map((name) => `**/${name}/**`);
  if (suite === "proof")
    return { include: [...named(PROOFS), ...HOMES.flatMap((home) => sizedIn(root, home))], exclude };
  return { include: named("*.test.ts"), exclude: suite === "quick" ? [...exclude, ...named(PROOFS)] : exclude };
}

function named(pattern: string): string[] {
  return [`{${HOMES.join(",")}}/**/src/**/${pattern}`, `ops/dev/**/${pattern}`];
}

/** Tests with two sizes. They are found and not listed, so that no full size can be forgotten. */
function sizedIn(root: string, folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return GENERATED.includes(entry.name) ? [] : sizedIn(root, path);
    return path.endsWith(".test.ts") && /\bsized[(<]/.test(readFileSync(join(root, path), "utf8")) ? [path] : [];
  });
}
