/** Runs the steps of the Dockerfile without Docker, with its paths below a directory, and then the image's command and health check. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, matchesGlob, relative } from "node:path";
import { freePorts } from "@patina/security/testing";
import { until } from "@patina/testkit";
import { prepareNode } from "./nodes.mjs";
import { root, run, say } from "./run.mjs";

const DOCKERFILE = join(root, "infra/images/Dockerfile");
const IMAGE_PATHS = /(?<=^|\s)\/(source|installed|app|var\/lib|etc)\b/g;
/** These describe the image, and do nothing. */
const DESCRIBING = new Set(["LABEL", "USER", "VOLUME", "EXPOSE", "STOPSIGNAL"]);

export async function tryImage(dir) {
  const image = { dir, cwd: dir, env: {}, commands: {} };
  for (const line of linesOf(DOCKERFILE)) await perform(image, ...line.split(/ (.*)/s, 2));
  const { cwd, env, commands } = image;
  const port = await freePorts(2);
  const config = `node_dir = "${dir}/var/lib/patina/node"
cluster = { name = "iad" }
gossip = { address = "127.0.0.1:${port + 1}", seeds = [], insecure = true }
api = { address = "127.0.0.1:${port}" }
`;
  mkdirSync(join(dir, "etc/patina"), { recursive: true });
  writeFileSync(join(dir, "etc/patina/patina.toml"), config);
  const [program, ...args] = [...commands.ENTRYPOINT, ...commands.CMD].map((word) => below(dir, word));
  const agent = spawn(program, args, { cwd, env: { ...process.env, ...env }, stdio: ["ignore", "ignore", "inherit"] });
  const ended = once(agent, "exit");
  try {
    const [check, ...words] = commands.HEALTHCHECK.map((word) => word.replace(":8080", `:${port}`));
    const isHealthy = async () =>
      (await once(spawn(check, words, { env: { ...process.env, ...env } }), "exit"))[0] === 0;
    await until("the image's health check passes", isHealthy, 120_000);
    const rows = await fetch(`http://127.0.0.1:${port}/v1/queries`, { method: "POST", body: '"SELECT 6 * 7"' });
    assert.match(await rows.text(), /\[42\]/);
  } finally {
    agent.kill();
    await ended;
  }
  say("ok   the Dockerfile's steps install the package, and its agent is healthy and answers a query");
}

function linesOf(file) {
  const lines = readFileSync(file, "utf8").replaceAll("\\\n", " ").split("\n");
  return lines.filter((line) => line !== "" && !line.startsWith("#"));
}

const below = (dir, text) => text.replaceAll(IMAGE_PATHS, (path) => dir + path);

async function perform(image, instruction, text) {
  const { dir, cwd, env } = image;
  if (instruction === "FROM") {
    const ofNpm = Object.keys(process.env).filter((name) => /^npm_(?!config_(registry|cache)$)/.test(name));
    const PATH = `${await prepareNode(/^node:(\d+)/.exec(text)[1])}/bin:${process.env["PATH"].replaceAll(root, "/nowhere/")}`;
    image.env = { ...Object.fromEntries(ofNpm.map((name) => [name, undefined])), PATH };
  } else if (instruction === "WORKDIR") mkdirSync((image.cwd = below(dir, text)), { recursive: true });
  else if (instruction === "ENV") env[text.split("=")[0]] = text.split("=")[1];
  else if (instruction === "RUN") {
    const owner = `${process.getuid()}:${process.getgid()}`;
    run("sh", ["-c", below(dir, text).replace("node:node", owner)], { cwd, env });
  } else if (instruction === "COPY") copy(below(dir, text), cwd);
  else if (/^(HEALTHCHECK|ENTRYPOINT|CMD)$/.test(instruction))
    image.commands[instruction] = JSON.parse(text.slice(text.indexOf("[")));
  else assert(DESCRIBING.has(instruction), `this check does not know the instruction ${instruction}`);
}

function copy(text, cwd) {
  const [from, to] = text.split(" ").slice(-2);
  if (text.startsWith("--from=")) return cpSync(from, join(cwd, to), { recursive: true, verbatimSymlinks: true });
  const ignored = linesOf(`${DOCKERFILE}.dockerignore`);
  const filter = (path) => !ignored.some((pattern) => matchesGlob(relative(root, path), pattern));
  return cpSync(join(root, from), join(cwd, to), { recursive: true, filter });
}
