/** Installs the npm package as a new user would, and runs a fleet from it. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { root, run, say } from "./run.mjs";

const NOBODY = 65_534;
const READY_WITHIN_MS = 180_000;
const PROGRAM = `import { connect } from "patina"; console.log((await connect(process.argv[1]).resolve("cache-0")).result);`;

/** Gives the directory to a user without privileges, and returns the options for that user's programs. */
export function withoutPrivileges(dir) {
  if (process.getuid?.() !== 0) return {};
  // Root's own Node may lie in its home directory, where no other user gets.
  cpSync(process.execPath, join(dir, "bin/node"));
  cpSync(join(String(process.env["npm_execpath"]), "../.."), join(dir, "npm"), { recursive: true });
  writeFileSync(join(dir, "bin/npm"), `#!/bin/sh\nexec node ${dir}/npm/bin/npm-cli.js "$@"\n`, { mode: 0o755 });
  run("chown", ["-R", `${NOBODY}:${NOBODY}`, dir]);
  const ofRoot = Object.keys(process.env).filter((name) => name.startsWith("npm_"));
  const env = {
    HOME: dir,
    PATH: `${dir}/bin:/usr/bin:/bin`,
    npm_config_registry: run("npm", ["config", "get", "registry"]),
  };
  return { uid: NOBODY, gid: NOBODY, env: { ...Object.fromEntries(ofRoot.map((name) => [name, undefined])), ...env } };
}

export function emptyProject(dir) {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, "package.json"), "{}\n");
  return dir;
}

/** `source` is an archive or a git URL. */
export async function tryInstalled(source, cwd, user = {}) {
  const options = { ...user, cwd, env: { ...process.env, ...user.env, NO_COLOR: "1" } };
  run("npm", ["install", "--no-audit", "--no-fund", source], options);
  const patina = join(cwd, "node_modules/.bin/patina");
  assertTestedVersions(join(cwd, "node_modules/patina"));
  run(patina, ["tour"], options);
  const port = await freePorts(40);
  const dev = spawn(patina, ["dev", "--base-port", String(port)], {
    ...options,
    stdio: ["ignore", "ignore", "pipe"],
    timeout: READY_WITHIN_MS,
  });
  const ended = once(dev, "exit");
  let said = "";
  const ready = new Promise((resolve) =>
    dev.stderr.on("data", (text) => /^ready in/m.test((said += text)) && resolve(undefined)),
  );
  try {
    await Promise.race([ready, ended]);
    assert.match(said, /^ready in/m);
    assert.match(run(patina, ["apps", "resolve", "cache-0"], options), /found/);
    assert.equal(run("node", ["--input-type=module", "-e", PROGRAM, `http://127.0.0.1:${port + 1}`], options), "found");
  } finally {
    dev.kill();
    await ended;
  }
  say(
    `ok   ${source}: ${run("du", ["-sm", "node_modules"], { cwd }).split("\t")[0]} MiB installed; the tour passes, a fleet runs, and the client resolves`,
  );
}

export function tryGlobal(source, dir) {
  run("npm", ["install", "-g", "--prefix", dir, "--no-audit", "--no-fund", source], { cwd: dir });
  assertTestedVersions(join(dir, "lib/node_modules/patina"));
  run(join(dir, "bin/patina"), ["tour"], { cwd: dir });
  say(`ok   ${source}: the tour passes after a global install`);
}

/** Every installed library has the version of this checkout's lock file. */
function assertTestedVersions(installed) {
  const readJson = (...path) => JSON.parse(readFileSync(join(...path), "utf8"));
  const { packages } = readJson(root, "package-lock.json");
  const manifests = run("find", ["node_modules", "-name", "package.json"], { cwd: installed }).split("\n");
  const dirs = manifests.flatMap((path) => /^(.*node_modules\/(@[^/]+\/)?[^/]+)\/package\.json$/.exec(path)?.[1] ?? []);
  assert(dirs.includes("node_modules/@aws-sdk/client-s3"), "the package has its libraries");
  for (const dir of dirs) assert.equal(readJson(installed, dir, "package.json").version, packages[dir]?.version, dir);
}
