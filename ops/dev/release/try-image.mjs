/** Builds the image with Podman and runs it. The base is a bare Debian with Node, so that no registry of images is needed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@patina/testkit";
import { run, say } from "./run.mjs";

const AUTHORITIES = "/etc/ssl/certs/ca-certificates.crt";
/** Podman's defaults exceed what some hosts allow. */
const LIMITS = ["--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096"];
const WITHIN_MS = 120_000;
/** 128 and the number of the signal, as the init process reports it. */
const ENDED_BY_SIGABRT = "134";
const CONFIG = `node_dir = "/var/lib/patina/node"
cluster = { name = "iad" }
gossip = { address = "127.0.0.1:7946", seeds = [], insecure = true }
api = { address = "127.0.0.1:8080", access = "open" }
`;

/** `debian` is the directory of a bare system, and `node` that of a release of Node. Podman keeps everything below `dir`. */
export async function tryImage(debian, node, dir) {
  const own = ["--root", join(dir, "images"), "--runroot", join(dir, "run")];
  const podman = (...args) => run("podman", [...own, ...args]);
  podman("import", "--change", `ENV NODE_EXTRA_CA_CERTS=${AUTHORITIES}`, packBase(debian, node, dir), "base");
  const files = ["--file", "infra/images/Dockerfile", "--ignorefile", "infra/images/Dockerfile.dockerignore"];
  podman(
    "build",
    "--format=docker",
    "--network=host",
    "--build-arg=BASE=localhost/base",
    ...files,
    "--tag=patina",
    ".",
  );

  writeFileSync(join(dir, "patina.toml"), CONFIG, { mode: 0o644 });
  const config = `--volume=${join(dir, "patina.toml")}:/etc/patina/patina.toml:ro`;
  podman("run", "--detach", "--name=agent", "--network=none", "--read-only", ...LIMITS, config, "patina");
  const isHealthy = () => spawnSync("podman", [...own, "healthcheck", "run", "agent"]).status === 0;
  const exitStatus = () => run("podman", [...own, "wait", "agent"], { timeout: WITHIN_MS });
  const exec = (...command) => podman("exec", "agent", ...command);
  const patina = (...args) => exec("patina", ...args, "--region=iad", "--addr=http://127.0.0.1:8080");
  try {
    await until("the image's health check passes", isHealthy, WITHIN_MS);
    patina("exec", "INSERT INTO machines (id, app) VALUES ('kept', 'hello')");
    // The watchdog sends this signal to a wedged agent's own process. The command may end with the container.
    spawnSync("podman", [...own, "exec", "agent", "sh", "-c", "kill -ABRT $(cat /proc/1/task/1/children)"]);
    assert.equal(exitStatus(), ENDED_BY_SIGABRT);
    podman("start", "agent");
    await until("the agent is healthy again", isHealthy, WITHIN_MS);
    assert.match(patina("query", "SELECT id FROM machines"), /kept/);
    podman("stop", "--time=30", "agent");
    assert.equal(exitStatus(), "0");
  } finally {
    podman("rm", "--force", "--volumes", "agent");
    podman("rmi", "--all", "--force");
  }
  say("ok   Podman builds the image; its agent is healthy, keeps a row, and obeys SIGABRT and SIGTERM");
}

/** Has what the Dockerfile uses of Node's own image, and this computer's way to the registry of npm. */
function packBase(debian, node, dir) {
  const [tree, archive] = [join(dir, "base"), join(dir, "base.tar")];
  mkdirSync(tree);
  run("cp", ["-a", `${debian}/.`, tree]);
  run("chroot", [tree, "useradd", "--uid=1000", "--create-home", "node"]);
  cpSync(join(node, "bin/node"), join(tree, "usr/local/bin/node"));
  cpSync(join(process.env["npm_execpath"] ?? "", "../.."), join(tree, "usr/local/lib/npm"), { recursive: true });
  symlinkSync("../lib/npm/bin/npm-cli.js", join(tree, "usr/local/bin/npm"));
  cpSync(AUTHORITIES, join(tree, AUTHORITIES), { dereference: true });
  writeFileSync(join(tree, "root/.npmrc"), `registry=${run("npm", ["config", "get", "registry"])}\n`);
  run("tar", ["-cf", archive, "-C", tree, "."]);
  return archive;
}
