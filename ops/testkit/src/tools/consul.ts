/** Runs a real Consul server to compare answers with. It listens on loopback only, and asks nobody for updates. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import { type Started, startProgram } from "../processes/commands.ts";
import { until } from "../until.ts";

export interface RunningConsul extends Started {
  readonly url: string;
  /** `HOST:PORT`. */
  readonly dns: string;
}

const READY_WITHIN_MS = 60_000;

/** Not in Consul's mode for developers, which indents every answer and logs every request. */
export async function startConsul(
  parentDir: string,
  datacenter: string,
  node: string,
  configDir?: string,
): Promise<RunningConsul> {
  const [dir, port] = [mkdtempSync(join(parentDir, "consul")), await freePorts(4)];
  const config = {
    datacenter,
    node_name: node,
    server: true,
    bootstrap: true,
    data_dir: join(dir, "data"),
    bind_addr: "127.0.0.1",
    client_addr: "127.0.0.1",
    ports: { http: port, server: port + 1, serf_lan: port + 2, serf_wan: -1, dns: port + 3 },
    disable_update_check: true,
    performance: { raft_multiplier: 1 },
    log_level: "err",
  };
  const file = join(dir, "config.json");
  writeFileSync(file, JSON.stringify(config));
  const more = configDir === undefined ? [] : ["-config-dir", configDir];
  const started = startProgram("consul", ["agent", "-config-file", file, ...more], { CHECKPOINT_DISABLE: "1" });
  const url = `http://127.0.0.1:${port}`;
  const listsItself = async (): Promise<boolean> =>
    (await (await fetch(`${url}/v1/catalog/services`)).text()).includes('"consul"');
  try {
    const what = (): string => `Consul is ready: ${started.output()}`;
    await until(what, async () => listsItself().catch(() => false), READY_WITHIN_MS);
  } catch (thrown) {
    await started.stop();
    throw thrown;
  }
  return { ...started, url, dns: `127.0.0.1:${port + 3}` };
}
