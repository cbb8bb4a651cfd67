/**
 * `npm run check`: checks the code without running it. The tools run in parallel; each gets one line with its time, and
 * only failures print more.
 */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Each of these has its own globals. Pure code has none of Node's, and the page and the client have a browser's. */
const PROJECTS = {
  types: ".",
  "pure types": "ops/dev/tsconfig.pure.json",
  "page types": "packages/features/src/page/browser",
  client: "packages/client",
  scripts: "ops/dev/tsconfig.scripts.json",
};

const CHECKS = [
  {
    name: "format",
    fix: "npm run format",
    command: ["oxfmt/bin/oxfmt", "--check"],
  },
  {
    name: "lint",
    fix: "npx oxlint --type-aware -c .oxlint.config.ts --fix",
    command: ["oxlint/bin/oxlint", "--type-aware", "-c", ".oxlint.config.ts", "--deny-warnings"],
  },
  {
    name: "unused",
    fix: "delete what is listed, or use it",
    command: ["knip/bin/knip.js", "--config", "ops/dev/knip.json", "--no-progress", "--no-config-hints"],
  },
  ...Object.entries(PROJECTS).map(([name, project]) => ({
    name,
    fix: `npx tsc -p ${project} --noEmit`,
    command: ["typescript/bin/tsc", "-p", project, "--noEmit", "--pretty", "false"],
  })),
];

async function runCheck({ name, fix, command }) {
  const [tool, ...args] = command;
  const startedAt = performance.now();
  const { code, output } = await run([`node_modules/${tool}`, ...args]);
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
  const line = `${code === 0 ? "ok  " : "FAIL"} ${name.padEnd(10)} ${seconds.padStart(5)} s`;
  const text = code === 0 ? "" : `\n${output.trim().replace(/^/gm, "     ")}\n     to fix: ${fix}`;
  process.stdout.write(`${line}${text}\n`);
  return code === 0;
}

function run(args) {
  return new Promise((done, fail) => {
    const env = { ...process.env, NO_COLOR: "1", FORCE_COLOR: "0" };
    const child = spawn(process.execPath, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text) => (output += text));
    child.stderr.setEncoding("utf8").on("data", (text) => (output += text));
    child.on("error", fail);
    child.on("close", (code) => done({ code: code ?? 1, output }));
  });
}

const results = await Promise.all(CHECKS.map(runCheck));
const failed = results.filter((isPassed) => !isPassed).length;
process.stdout.write(`${results.length - failed} passed, ${failed} failed, 0 skipped\n`);
process.exitCode = failed === 0 ? 0 : 1;
