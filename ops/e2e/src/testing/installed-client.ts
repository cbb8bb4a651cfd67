/** Compiles a user's program against the client as npm installs it: only the published files, apart from this repository's modules. */
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { CHECKOUT, outputOf, runCommand } from "@patina/testkit";

const TSC = join(CHECKOUT, "node_modules/typescript/bin/tsc");
/** Without `skipLibCheck`, which would turn a published type that imports an unpublished one into `any`. */
const COMPILER_OPTIONS = { strict: true, module: "nodenext", target: "es2023", lib: ["es2023"], types: ["node"] };

/** Returns the file to run. Throws the compiler's errors. */
export async function compileWithClient(source: string, dir: string): Promise<string> {
  await compile(dir, { "program.mts": readFileSync(source, "utf8") }, {});
  return join(dir, "program.mjs");
}

/** For JavaScript that imports the client's bundle by its path. Throws the compiler's errors. */
export async function checkWithClient(sources: readonly string[], dir: string): Promise<string> {
  const texts = sources.map(
    (it) => [basename(it), readFileSync(it, "utf8").replace("../bundle/index.js", "patina")] as const,
  );
  return compile(dir, Object.fromEntries(texts), { allowJs: true, checkJs: true, noEmit: true });
}

async function compile(dir: string, texts: Readonly<Record<string, string>>, options: object): Promise<string> {
  const modules = join(dir, "node_modules");
  mkdirSync(modules, { recursive: true });
  for (const file of publishedFiles()) cpSync(join(CHECKOUT, file), join(modules, "patina", file), { recursive: true });
  symlinkSync(join(CHECKOUT, "node_modules/@types"), join(modules, "@types"));
  for (const [name, text] of Object.entries(texts)) writeFileSync(join(dir, name), text);
  const config = { compilerOptions: { ...COMPILER_OPTIONS, ...options }, files: Object.keys(texts) };
  writeFileSync(join(dir, "tsconfig.json"), JSON.stringify(config));
  return outputOf(runCommand(process.execPath, [TSC, "-p", dir]));
}

function publishedFiles(): string[] {
  const { files } = JSON.parse(readFileSync(join(CHECKOUT, "package.json"), "utf8")) as { files: string[] };
  return ["package.json", ...files.filter((pattern) => pattern.startsWith("packages/"))];
}
