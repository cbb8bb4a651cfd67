/** Two folders that import each other can be neither read nor changed alone. */
import { dirname, join } from "node:path/posix";
import { importsOf, type Source } from "./source.ts";

/**
 * Returns each pair of folders that import each other, with an example. Files directly in `src/` may import any folder, and so
 * may tests.
 */
export function twoWayFolders(sources: readonly Source[]): string[] {
  const imports = new Map<string, string>();
  for (const source of sources.filter(({ isTest }) => !isTest)) {
    for (const { module, line } of importsOf(source)) {
      const [from, to] = [folderOf(source.path), folderOf(join(dirname(source.path), module))];
      if (!module.startsWith(".") || from === undefined || to === undefined || from === to) continue;
      imports.set(`${from} → ${to}`, `${source.path}:${line} imports ${module}`);
    }
  }
  return [...imports].flatMap(([way, example]) => {
    const [from = "", to = ""] = way.split(" → ");
    const back = imports.get(`${to} → ${from}`);
    if (back === undefined || from > to) return [];
    return [`${from} and ${to} import each other, so move a file: ${example}, and ${back}`];
  });
}

/** The first folder below `src/` or below a feature; undefined for a file directly in it. */
function folderOf(path: string): string | undefined {
  return /^(packages\/features\/src\/[^/]+|(?!packages\/features).*?\/src)\/[^/]+(?=\/)/.exec(path)?.[0];
}
