/**
 * A real S3 server for tests: Ceph's object gateway with one monitor and one in-memory store, from Debian's packages
 * (`ops/dev/debian-packages.sh`), on loopback. It starts in about two seconds, and its directory is deleted when it stops.
 */
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "@patina/security/testing";
import { attachTo, type S3Server, untilSucceeds } from "./s3-server.ts";

const run = promisify(execFile);

/** The programs that the server needs. Tests are skipped without them, see `needs`. */
export const CEPH_PROGRAMS = ["ceph-mon", "ceph-osd", "radosgw", "radosgw-admin", "monmaptool", "ceph"] as const;

const COMMAND_TRIES_MAX = 3;
const COMMAND_TIMEOUT_MS = 20_000;

/** Credentials of the user that owns the buckets. */
const KEYS = { id: "AKTEST", secret: "SKTEST123" };

export interface CephServer extends S3Server {
  /** Runs `radosgw-admin` on the server. */
  admin: (...args: readonly string[]) => Promise<string>;
  /** Halts the gateway with SIGSTOP, or lets it go on with SIGCONT. */
  signal: (signal: "SIGSTOP" | "SIGCONT") => Promise<void>;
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
  const server = { dir, conf, endpoint: `http://${ip}:${port}` };
  try {
    await startDaemons(server, monitorPort, gatewayEnv);
    await untilSucceeds(async () => fetch(server.endpoint));
  } catch (error) {
    await stopDaemons(dir);
    throw error;
  }
  return {
    ...(await attachTo({ endpoint: server.endpoint, dir, keys: KEYS, stop: async () => stopDaemons(dir) })),
    admin: async (...args) => (await run("radosgw-admin", ["-c", conf, "-n", "client.rgw", ...args])).stdout,
    signal: async (signal) =>
      void process.kill(Number(await readFile(join(dir, "run/client.rgw.pid"), "utf8")), signal),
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
    `--access-key=${KEYS.id}`,
    `--secret=${KEYS.secret}`,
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
