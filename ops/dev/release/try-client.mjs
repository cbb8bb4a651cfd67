/** Installs the client's package outside the checkout, checks its types, and runs the example test as the client's page says. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { manualBlocks } from "@patina/testkit";
import { fetchNode, OLDEST_CLIENT_NODE } from "./nodes.mjs";
import { root, run, say } from "./run.mjs";
import { emptyProject } from "./try-npm.mjs";

const TYPED = `import { connect, followApp } from "@patina/client";
const app = await followApp(connect("http://127.0.0.1:8080"), "hello");
export const host: string | undefined = app.pick()?.host;
// @ts-expect-error Without the package's types, this mistake would pass.
export const wrong: number | undefined = app.pick()?.host;
`;

const printed = (heading) => manualBlocks(`use/client#${heading}`, "sh").join("");

/** `client` is the package, and `archive` supplies the agent. */
export function tryClient(client, archive, dir) {
  const cwd = emptyProject(join(dir, "project"));
  cpSync(client, join(cwd, basename(client)));
  run("sh", ["-c", printed("Installing")], { cwd, env: { npm_config_offline: "true" } });
  assert.deepEqual(readdirSync(join(cwd, "node_modules")), [".package-lock.json", "@patina"]);

  writeFileSync(join(cwd, "typed.mts"), TYPED);
  const tsc = [join(root, "node_modules/typescript/bin/tsc"), "--strict", "--noEmit", "--target", "es2022"];
  for (const module of ["nodenext", "preserve"])
    run(process.execPath, [...tsc, "--module", module, "typed.mts"], { cwd });

  run("tar", ["-xzf", archive, "-C", dir]);
  const programs = [join(dir, basename(archive, ".tar.gz")), fetchNode(OLDEST_CLIENT_NODE)].map((it) =>
    join(it, "bin"),
  );
  const env = { PATH: [...programs, process.env["PATH"]].join(delimiter) };
  cpSync(join(root, "packages/client/examples/with-agent.mjs"), join(cwd, "with-agent.mjs"));
  assert.match(run("sh", ["-c", printed("An agent for your tests")], { cwd, env }), / pass 1\b/);
  say(
    `ok   ${client}: ${Math.ceil(statSync(client).size / 1024)} KiB; its types hold, and the manual's test passes on Node ${OLDEST_CLIENT_NODE}`,
  );
}
