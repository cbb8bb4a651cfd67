/** The notices and the CycloneDX list, compared with the lock file and with the code in the programs. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

type Library = { readonly name?: string; readonly version?: string; readonly inBundle?: boolean };
const { packages: locked } = JSON.parse(read("package-lock.json")) as { packages: Record<string, Library> };
const { components } = JSON.parse(read("ops/bundle/sbom.cdx.json")) as { components: Library[] };
const listed = components.map(({ name, version }) => `${name} ${version}`);
const notices = read("ops/bundle/NOTICES.txt");

/** As the lock file has it. */
const titleOf = (dir: string): string =>
  `${locked[dir]?.name ?? dir.split("node_modules/").at(-1)} ${locked[dir]?.version}`;

test("the client's declarations import each other as JavaScript files", () => {
  const declarations = readdirSync(join(ROOT, "packages/client/bundle")).filter((name) => name.endsWith(".d.ts"));
  const endings = declarations.flatMap(
    (name) => read(`packages/client/bundle/${name}`).match(/(?<="\.\/[\w-]+)\.\w+(?=")/g) ?? [],
  );
  expect(new Set(endings)).toEqual(new Set([".js"]));
});

test("npm has nothing left to resolve when it installs the package", () => {
  const manifest = JSON.parse(read("package.json")) as { dependencies: object; bundleDependencies: string[] };
  expect(manifest.bundleDependencies).toEqual(Object.keys(manifest.dependencies));
});

test("every library in the package's node_modules is listed", () => {
  const packed = Object.keys(locked).filter((dir) => locked[dir]?.inBundle === true);
  expect(packed).toContain("node_modules/@smithy/core");
  expect(packed.map(titleOf).filter((title) => !listed.includes(title))).toEqual([]);
});

test("every library inside a program is listed, and has a notice", () => {
  const programs = ["regional", "global", "ops/cli", "packages/client"].flatMap((dir) =>
    readdirSync(join(ROOT, dir, "bundle")).flatMap((name) => (name.endsWith(".js") ? `${dir}/bundle/${name}` : [])),
  );
  // The bundler marks where each module begins.
  const marks = programs.flatMap((path) => [...read(path).matchAll(/^\/\/ (\S*node_modules\/(@[^/]+\/)?[^/]+)/gm)]);
  const titles = [...new Set(marks.map(([, dir = ""]) => titleOf(dir)))];
  expect(titles).toContain(titleOf("node_modules/zod"));
  expect(titles.filter((title) => !listed.includes(title) || !notices.includes(`\n${title} (`))).toEqual([]);
});

test.each(["regional", "global"])("the %s agent's text takes one byte of memory for each character", (tier) => {
  expect(read(`${tier}/bundle/main.js`).match(/[\u0100-\uffff].*/g)).toBeNull();
});

test.each(["preact", "world-atlas", "sqlite", "hashicorp/hcl"])(
  "%s, which no module's path shows, has a notice",
  (name) => {
    expect(notices).toContain(`\n${name} `);
  },
);
