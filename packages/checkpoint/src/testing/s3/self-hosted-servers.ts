/**
 * MinIO, SeaweedFS and Garage for tests, from conda-forge (`ops/dev/other-programs.sh`). Each runs as one process that listens only on
 * loopback, with its update checks and telemetry turned off. It inherits no environment, and its directory is deleted when it stops.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "@patina/security/testing";
import { attachTo, type Keys, type S3Server, untilSucceeds } from "./s3-server.ts";

const run = promisify(execFile);

const IP = "127.0.0.1";
/** In the form that Garage demands. */
const KEYS: Keys = { id: `GK${"0".repeat(24)}`, secret: "1".repeat(64) };
/** As much of a server's output as explains a failed start. */
const OUTPUT_CHARS_MAX = 4000;
const GARAGE_FILE = "garage.toml";

interface Launch {
  readonly program: string;
  readonly ip?: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly region?: string;
  /** Files that the server leaves outside its directory. */
  readonly leftovers?: readonly string[];
  /** In order. Each step is repeated until it succeeds, and after the last one the server takes writes. */
  readonly steps: readonly (() => Promise<unknown>)[];
}

export interface MinioServer extends S3Server {
  /** Runs MinIO's client, by default as the administrator. The server's alias is `minio`. Needs `mcli`. */
  mc: (args: readonly string[], user?: Keys) => Promise<string>;
}

/** Needs `minio`. In a sandbox, `ip` can be an address that the hosts there reach. */
export async function startMinioServer(ip = IP): Promise<MinioServer> {
  const server = await start(1, async (dir, port) => ({
    program: "minio",
    ip,
    args: ["server", "--quiet", "--address", `${ip}:${port}`, "--certs-dir", join(dir, "certs"), join(dir, "data")],
    env: {
      MINIO_ROOT_USER: KEYS.id,
      MINIO_ROOT_PASSWORD: KEYS.secret,
      MINIO_UPDATE: "off",
      MINIO_CALLHOME_ENABLE: "off",
      MINIO_BROWSER: "off", // The console would listen on all addresses.
    },
    steps: [async () => expectOk(`http://${ip}:${port}/minio/health/cluster`)],
  }));
  const mc: MinioServer["mc"] = async (args, { id, secret } = KEYS) => {
    const alias = server.endpoint.replace("//", `//${id}:${secret}@`);
    const env = { ...environmentIn(server.dir), MC_HOST_minio: alias, MC_UPDATE: "off", MINIO_UPDATE: "off" };
    return (await run("mcli", args, { env, cwd: server.dir })).stdout;
  };
  return { ...server, mc };
}

/** Needs `weed`. */
export async function startSeaweedServer(): Promise<S3Server> {
  const parts = ["s3", "master", "volume", "filer"];
  return start(2 * parts.length, async (dir, port) => {
    const credentials = [{ accessKey: KEYS.id, secretKey: KEYS.secret }];
    const identities = [{ name: "tests", credentials, actions: ["Admin", "Read", "Write", "List"] }];
    await writeFile(join(dir, "s3.json"), JSON.stringify({ identities }));
    const ports = parts.flatMap((part, n) => [
      `-${part}.port=${port + 2 * n}`,
      `-${part}.port.grpc=${port + 2 * n + 1}`,
    ]);
    return {
      program: "weed",
      args: [
        ...["server", "-s3", `-ip=${IP}`, `-ip.bind=${IP}`, ...ports, "-s3.port.iceberg=0", "-master.telemetry=false"],
        ...[`-dir=${dir}/data`, `-s3.config=${dir}/s3.json`],
        ...[`-s3.localSocket=${dir}/s3.sock`, `-filer.localSocket=${dir}/filer.sock`],
        // Each bucket takes several volumes, and the default allows eight in all.
        ...["-volume.max=1000", "-master.volumeSizeLimitMB=64", "-volume.minFreeSpace=0", "-volume.preStopSeconds=0"],
      ],
      leftovers: parts.map((part, n) => `/tmp/seaweedfs-${part}-grpc-${port + 2 * n + 1}.sock`),
      steps: [async () => expectOk(`http://${IP}:${port}/healthz`)],
    };
  });
}

export interface GarageServer extends S3Server {
  /** Runs Garage's administration command. */
  garage: (...args: string[]) => Promise<string>;
}

/** Needs `garage`. It has no update check, and sends traces only to a configured address. */
export async function startGarageServer(): Promise<GarageServer> {
  const server = await start(2, async (dir, port) => {
    const file = join(dir, GARAGE_FILE);
    await writeFile(file, garageConfiguration(dir, port));
    const garage = garageIn(dir);
    const node = async (): Promise<string> => (await garage("node", "id", "-q")).split("@")[0] ?? "";
    return {
      program: "garage",
      args: ["-c", file, "server"],
      region: "garage",
      steps: [
        async () => garage("layout", "assign", "-z", "one", "-c", "1G", await node()),
        async () => garage("layout", "apply", "--version", "1"),
        async () => garage("key", "import", "--yes", "-n", "tests", KEYS.id, KEYS.secret),
        async () => garage("key", "allow", "--create-bucket", KEYS.id),
        async () => fetch(`http://${IP}:${port}`),
      ],
    };
  });
  return { ...server, garage: garageIn(server.dir) };
}

function garageIn(dir: string): GarageServer["garage"] {
  return async (...args) =>
    (await run("garage", ["-c", join(dir, GARAGE_FILE), ...args], { env: environmentIn(dir) })).stdout.trim();
}

function garageConfiguration(dir: string, port: number): string {
  return `metadata_dir = "${dir}/meta"
data_dir = "${dir}/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "${IP}:${port + 1}"
rpc_public_addr = "${IP}:${port + 1}"
rpc_secret = "${"2".repeat(64)}"
[s3_api]
s3_region = "garage"
api_bind_addr = "${IP}:${port}"
`;
}

/** The first of the server's ports is that of S3. */
async function start(ports: number, prepare: (dir: string, port: number) => Promise<Launch>): Promise<S3Server> {
  const dir = await mkdtemp(join(tmpdir(), "patina-s3-"));
  await mkdir(join(dir, "data"));
  const port = await freePorts(ports);
  const { program, ip = IP, args, env, region, leftovers = [], steps } = await prepare(dir, port);
  const child = spawn(program, args, { cwd: dir, env: { ...environmentIn(dir), ...env } });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (part: Buffer) => (output = (output + part.toString()).slice(-OUTPUT_CHARS_MAX)));
  const ended = new AbortController();
  const closed = once(child, "close")
    .catch((thrown: unknown) => (output += String(thrown)))
    .finally(() => ended.abort());
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL"); // It has no data to save.
    await closed;
    for (const path of [dir, ...leftovers]) await rm(path, { recursive: true, force: true });
  };
  try {
    for (const step of steps) await untilSucceeds(step, ended.signal);
  } catch (cause) {
    await stop();
    throw new Error(`${program} did not start: ${output}`, { cause });
  }
  return attachTo({ endpoint: `http://${ip}:${port}`, dir, keys: KEYS, region, stop });
}

function environmentIn(dir: string): NodeJS.ProcessEnv {
  return { PATH: process.env["PATH"], HOME: dir, TMPDIR: dir };
}

async function expectOk(url: string): Promise<void> {
  const { ok, status } = await fetch(url);
  if (!ok) throw new Error(`${url} answers ${status}`);
}
