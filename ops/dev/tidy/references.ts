/** The compiler builds packages side by side, so a missing reference makes a first build fail by chance. */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { importsOf, type Source } from "./source.ts";

/** Returns each import of a package that the importing package's tsconfig.json does not name. */
export function missingReferences(root: string, sources: readonly Source[]): string[] {
  const compiled = sources.filter(({ path }) => path.includes("/src/") && !path.endsWith(".test.ts"));
  return compiled.flatMap((source) => {
    const config = join(source.path.slice(0, source.path.indexOf("/src/")), "tsconfig.json");
    const { references = [] } = JSON.parse(readFileSync(join(root, config), "utf8")) as {
      references?: { path: string }[];
    };
    const named = references.map(({ path }) => basename(path.replace("/src/testing", "-testing")));
    return importsOf(source).flatMap(({ module, line }) => {
      // The test helpers of `base` are a project of their own, because only they may use Node.
      const wanted = module === "@patina/base/testing" ? "base-testing" : /^@patina\/([^/]+)/.exec(module)?.[1];
      if (wanted === undefined || named.includes(wanted)) return [];
      return [`${source.path}:${line} imports ${module}: add it to the references of ${config}`];
    });
  });
}
