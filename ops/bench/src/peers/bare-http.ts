/** Starts `bare-http.child.ts`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import type { Host, Service } from "@patina/testkit";
import { retry, type Servers } from "./servers.ts";

const CHILD = fileURLToPath(new URL("./bare-http.child.ts", import.meta.url));

export interface BareHttp {
  readonly pid: number;
  readonly url: string;
}

export async function startBareHttp(servers: Servers, dir: string, body: string): Promise<BareHttp> {
  const [port, file] = [await freePorts(), join(dir, "body.json")];
  writeFileSync(file, body);
  const { pid } = servers.spawn(process.execPath, [CHILD, `${port}`, file], dir);
  const url = `http://127.0.0.1:${port}`;
  await retry(async () => (await fetch(url)).text());
  return { pid: must(pid, "a process of the bare server"), url };
}

/** On a host of a fleet, where it ends when the host loses power. The caller waits until it listens. */
export function startBareHttpOn(host: Host, port: number): Service {
  const file = join(host.dir, "body.json");
  writeFileSync(file, JSON.stringify(host.name));
  return host.startService("bare-http", [process.execPath, CHILD, `${port}`, file, host.ip]);
}
