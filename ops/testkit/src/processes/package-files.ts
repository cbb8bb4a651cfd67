/** The npm package without `npm pack`, which takes half a minute for its libraries. `npm run release` tries the real archive. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { CHECKOUT } from "./programs.ts";

/** npm adds these to every package. */
const ALWAYS = ["package.json", "README.md", "LICENSE"];

function manifest(): Readonly<Record<"files" | "bundleDependencies", readonly string[]>> {
  return JSON.parse(readFileSync(join(CHECKOUT, "package.json"), "utf8")) as ReturnType<typeof manifest>;
}

/** The paths of the package's own files. */
export function packageFiles(): string[] {
  const expand = (path: string): string[] => {
    const below = (dir: string): string[] => readdirSync(join(CHECKOUT, dir)).map((name) => join(dir, name));
    if (basename(path).startsWith("*"))
      return below(dirname(path)).filter((it) => it.endsWith(basename(path).slice(1)));
    if (!existsSync(join(CHECKOUT, path))) return [];
    return statSync(join(CHECKOUT, path)).isDirectory() ? below(path).flatMap(expand) : [path];
  };
  // The manifest excludes only the quick build of SQLite, which is all that `npm test` may have.
  return [...ALWAYS, ...manifest().files].filter((path) => !path.startsWith("!")).flatMap(expand);
}

/** The programs in `dir` find the package's libraries, and no other module of the checkout. */
export function layOutPackage(dir: string): void {
  for (const path of packageFiles()) cpSync(join(CHECKOUT, path), join(dir, path));
  for (const name of manifest().bundleDependencies) {
    const link = join(dir, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(CHECKOUT, "node_modules", name), link);
  }
}
