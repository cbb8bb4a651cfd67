/** Compiles a user's program against the client as npm installs it: only the published files, apart from this repository's modules. */
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { CHECKOUT, outputOf, runCommand } from "@patina/testkit";

const TSC = join(CHECKOUT, "node_modules/typescript/bin/tsc");
/** Without `skipLibCheck`, which would turn a published type that imports an unpublished one into `any`. */
const COMPILER_OPTIONS = { strict: true, module: "nodenext", target: "es2023", lib: ["es2023"], types: ["node"] };

/** Returns the file to run. Throws the compiler's errors. */
export async function compileWithClient(source: string, dir: string): Promise<string> {
  const modules = join(dir, "node_modules");
  mkdirSync(modules, { recursive: true });
  for (const file of publishedFiles()) cpSync(join(CHECKOUT, file), join(modules, "patina", file), { recursive: true });
  symlinkSync(join(CHECKOUT, "node_modules/@types"), join(modules, "@types"));
  cpSync(source, join(dir, "program.mts"));
  writeFileSync(
    join(dir, "tsconfig.json"),
    JSON.stringify({ compilerOptions: COMPILER_OPTIONS, files: ["program.mts"] }),
  );
  await outputOf(runCommand(process.execPath, [TSC, "-p", dir]));
  return join(dir, "program.mjs");
}

function publishedFiles(): string[] {
  const { files } = JSON.parse(readFileSync(join(CHECKOUT, "package.json"), "utf8")) as { files: string[] };
  const matching = (pattern: string): string[] => {
    const [, ending] = pattern.split("*");
    if (ending === undefined) return [pattern];
    const names = readdirSync(join(CHECKOUT, dirname(pattern))).filter((name) => name.endsWith(ending));
    return names.map((name) => join(dirname(pattern), name));
  };
  return ["package.json", ...files.filter((pattern) => pattern.startsWith("packages/")).flatMap(matching)];
}
