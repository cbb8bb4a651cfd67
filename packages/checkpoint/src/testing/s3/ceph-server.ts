/**
 * A real S3 server for tests: Ceph's object gateway with one monitor and one in-memory store, from Debian's packages
 * (`ops/dev/debian-packages.sh`), on loopback. It starts in about two seconds, and its directory is deleted when it stops.
 */
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { CreateBucketCommand } from "@aws-sdk/client-s3";
import { freePorts } from "@patina/security/testing";
import { createS3Client } from "../../s3/s3-client.js";
import { s3Error } from "../../s3/s3-error.js";
import { DEFAULT_S3_LIMITS } from "../../s3/s3-limits.js";
import { parseS3Url } from "../../s3/s3-url.js";
import { Retries } from "../../s3/retries.js";

const run = promisify(execFile);

/** The programs that the server needs. Tests are skipped without them, see `needs`. */
export const CEPH_PROGRAMS = ["ceph-mon", "ceph-osd", "radosgw", "radosgw-admin", "monmaptool", "ceph"] as const;

const COMMAND_TRIES_MAX = 3;
const COMMAND_TIMEOUT_MS = 20_000;
/** A minute, if no server listens. */
const ANSWER_TRIES_MAX = 1200;

/** Credentials of the only user. The shared credentials file has a profile with them, and profiles with wrong ones. */
const KEY_ID = "AKTEST";
const SECRET = "SKTEST123";

export interface CephServer {
  readonly endpoint: string;
  /** The environment in which the SDK finds the credentials, for this process and its children. */
  readonly env: Readonly<Record<string, string>>;
  /** The URL of a store in a new bucket, optionally through another endpoint, such as a proxy, or with another profile. */
  newStoreUrl: (options?: { readonly endpoint?: string; readonly profile?: string }) => Promise<string>;
  /** Runs `radosgw-admin` on the server. */
  admin: (...args: readonly string[]) => Promise<string>;
  /** Halts the gateway with SIGSTOP, or lets it go on with SIGCONT. */
  signal: (signal: "SIGSTOP" | "SIGCONT") => Promise<void>;
  stop: () => Promise<void>;
}

/**
 * Until the server stops, this process uses the server's credentials. `gatewayEnv` can give the gateway another clock, and `ip` an
 * address in a sandbox.
 */
export async function startCephServer(gatewayEnv: NodeJS.ProcessEnv = {}, ip = "127.0.0.1"): Promise<CephServer> {
  const dir = await mkdtemp(join(tmpdir(), "patina-ceph-"));
  const port = await freePorts(2);
  const monitorPort = port + 1;
  const conf = join(dir, "ceph.conf");
  await Promise.all(["mon", "osd", "rgw", "run", "log"].map((name) => mkdir(join(dir, name))));
  await writeFile(conf, configuration(dir, `${ip}:${port}`, monitorPort));
  const env = await writeCredentials(dir);
  const before = { ...process.env };
  // The caller's own keys would win over the file. `stop` puts them back.
  for (const name of Object.keys(before)) if (name.startsWith("AWS_")) delete process.env[name];
  Object.assign(process.env, env);
  const server = { dir, conf, endpoint: `http://${ip}:${port}` };
  try {
    await startDaemons(server, monitorPort, gatewayEnv);
    await waitForServer(server.endpoint);
  } catch (error) {
    await stopDaemons(dir);
    throw error;
  }
  let buckets = 0;
  return {
    endpoint: server.endpoint,
    env,
    newStoreUrl: async ({ endpoint = server.endpoint, profile = "default" } = {}) => {
      const bucket = `patina-${process.pid}-${buckets++}`;
      await createBucket(server.endpoint, bucket);
      return `s3://${bucket}/some/prefix?endpoint=${endpoint}&profile=${profile}`;
    },
    admin: async (...args) => (await run("radosgw-admin", ["-c", conf, "-n", "client.rgw", ...args])).stdout,
    signal: async (signal) =>
      void process.kill(Number(await readFile(join(dir, "run/client.rgw.pid"), "utf8")), signal),
    stop: async () => {
      for (const name of Object.keys(env)) delete process.env[name];
      Object.assign(process.env, before);
      await stopDaemons(dir);
    },
  };
}

interface Server {
  readonly dir: string;
  readonly conf: string;
}

async function startDaemons({ dir, conf }: Server, monitorPort: number, gatewayEnv: NodeJS.ProcessEnv): Promise<void> {
  const fsid = await uuid();
  const osd = await uuid();
  await writeFile(conf, (await readFile(conf, "utf8")).replace("FSID", fsid));
  const map = join(dir, "monmap");
  const ceph = (...args: readonly string[]) => runWithRetries("ceph", ["-c", conf, "--connect-timeout", "20", ...args]);
  await run("monmaptool", ["--create", "--fsid", fsid, "--addv", "a", `[v1:127.0.0.1:${monitorPort}]`, map]);
  await run("ceph-mon", ["-c", conf, "-i", "a", "--mkfs", "--monmap", map]);
  await run("ceph-mon", ["-c", conf, "-i", "a"]);
  await ceph("osd", "new", osd, "0");
  await run("ceph-osd", ["-c", conf, "-i", "0", "--mkfs", "--osd-uuid", osd]);
  await ceph("osd", "crush", "add", "osd.0", "1.0", "root=default", "host=one");
  await run("ceph-osd", ["-c", conf, "-i", "0"]);
  const user = [
    "user",
    "create",
    "--uid=tests",
    "--display-name=tests",
    `--access-key=${KEY_ID}`,
    `--secret=${SECRET}`,
  ];
  await run("radosgw-admin", ["-c", conf, "-n", "client.rgw", ...user]);
  await run("radosgw", ["-c", conf, "-n", "client.rgw"], { env: { ...process.env, ...gatewayEnv } });
}

/** The daemons run in the background, and each writes its pid to `run/`. They have no data to save, so they are killed. */
async function stopDaemons(dir: string): Promise<void> {
  for (const name of ["client.rgw", "osd.0", "mon.a"]) {
    const pid = Number(await readFile(join(dir, "run", `${name}.pid`), "utf8").catch(() => "0"));
    try {
      if (pid > 1) process.kill(pid, "SIGKILL");
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== "ESRCH") throw thrown; // The daemon has already ended.
    }
  }
  await rm(dir, { recursive: true, force: true, maxRetries: 10 });
}

/**
 * Proposals without a delay, since each step of the start would otherwise wait a second; a single copy of all data; and no
 * authentication between the daemons.
 */
function configuration(dir: string, gateway: string, monitorPort: number): string {
  return `[global]
fsid = FSID
mon_host = v1:127.0.0.1:${monitorPort}
mon_initial_members = a
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
ms_bind_ipv6 = false
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
run_dir = ${dir}/run
log_file = ${dir}/log/$name.log
admin_socket = ${dir}/run/$name.asok
pid_file = ${dir}/run/$name.pid
crash_dir = ${dir}/log
osd_pool_default_size = 1
osd_pool_default_min_size = 1
osd_pool_default_pg_num = 4
osd_pool_default_pgp_num = 4
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
mon_allow_pool_size_one = true
mon_max_pg_per_osd = 1000
mon_osd_full_ratio = 0.99
mon_osd_backfillfull_ratio = 0.985
mon_osd_nearfull_ratio = 0.98
mon_data_avail_crit = 1
paxos_propose_interval = 0.02
paxos_min_wait = 0.01
[mon.a]
mon_data = ${dir}/mon
[osd.0]
osd_data = ${dir}/osd
osd_objectstore = memstore
memstore_device_bytes = 8589934592
osd_class_update_on_start = false
osd_crush_update_on_start = false
[client.rgw]
rgw_frontends = beast endpoint=${gateway}
rgw_data = ${dir}/rgw
rgw_thread_pool_size = 64
rgw_enable_usage_log = false
rgw_enable_ops_log = false
rgw_dynamic_resharding = false
rgw_override_bucket_index_max_shards = 1
rgw_run_sync_thread = false
`;
}

async function writeCredentials(dir: string): Promise<Record<string, string>> {
  const profile = (name: string, id: string, secret: string, token = ""): string =>
    `[${name}]\naws_access_key_id = ${id}\naws_secret_access_key = ${secret}\n${token}`;
  const file = join(dir, "credentials");
  const profiles = [profile("default", KEY_ID, SECRET), profile("wrong-key", "AKNOBODY", SECRET)];
  profiles.push(profile("wrong-secret", KEY_ID, "guessed"));
  await writeFile(file, profiles.join(""));
  return {
    AWS_SHARED_CREDENTIALS_FILE: file,
    AWS_CONFIG_FILE: join(dir, "no-config"),
    AWS_EC2_METADATA_DISABLED: "true",
  };
}

async function createBucket(endpoint: string, bucket: string): Promise<void> {
  const client = createS3Client(parseS3Url(`s3://${bucket}?endpoint=${endpoint}`), DEFAULT_S3_LIMITS, () => undefined);
  await new Retries(DEFAULT_S3_LIMITS).run(
    async () => client.send(new CreateBucketCommand({ Bucket: bucket })),
    (thrown, earlier) =>
      s3Error(thrown, { verb: "create", key: bucket, url: endpoint, bucket, skewMs: undefined, earlier }),
  );
  client.destroy();
}

async function waitForServer(endpoint: string): Promise<void> {
  for (let tries = 0; ; tries++) {
    try {
      await fetch(endpoint);
      return;
    } catch (error) {
      if (tries > ANSWER_TRIES_MAX) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/** On a slow host a new monitor may miss the timeout. All these commands can be repeated safely. */
async function runWithRetries(program: string, args: readonly string[]): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      await run(program, args, { timeout: COMMAND_TIMEOUT_MS });
      return;
    } catch (error) {
      if (tries === COMMAND_TRIES_MAX) throw error;
    }
  }
}

async function uuid(): Promise<string> {
  return (await readFile("/proc/sys/kernel/random/uuid", "utf8")).trim();
}
