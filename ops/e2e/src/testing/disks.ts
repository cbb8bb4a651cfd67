/** Looks at an agent whose disk takes no writes. */
import type { SrvRecord } from "node:dns";
import { Resolver } from "node:dns/promises";
import { type Fleet, type Host, until } from "@patina/testkit";
import { WITHIN_MS } from "./replicas.ts";

const DISK_FINDING = /the disk of \S+ is not writable/;
/** Some megabytes, so that the room inside the database and its log is soon used up. */
const FILLER = "x".repeat(50_000);
const FILLER_ROWS = 20;

let writes = 0;

/** Rewrites rows of an app that no test asks for. */
export async function writeFiller({ client, name }: Host): Promise<void> {
  const sql = "REPLACE INTO machines (id, app, worker, role) VALUES (?, 'filler', ?, ?)";
  const role = `${++writes}${FILLER}`;
  await client.transact(Array.from({ length: FILLER_ROWS }, (_, n) => [sql, [`${name}-filler-${n}`, name, role]]));
}

export async function findingsOf(host: Host): Promise<string> {
  return ((await host.readiness())?.warnings ?? []).join("\n");
}

/** Lets `writer` write until the commits of `host` fail. */
export async function untilRefusing(host: Host, writer: Host): Promise<void> {
  const isRefusing = async (): Promise<boolean> => {
    await writeFiller(writer);
    return (await findingsOf(host)).includes("this agent refuses writes");
  };
  await until(() => `${host.name} refuses writes: ${host.lastWords()}`, isRefusing, WITHIN_MS);
}

export async function untilStatusNamesDisk(fleet: Fleet, host: Host): Promise<void> {
  let said = "";
  const isNamed = async (): Promise<boolean> => {
    const { status, stdout, stderr } = await fleet.patina("status");
    said = stdout + stderr;
    return status === 7 && DISK_FINDING.test(said) && said.includes(host.nodeDir);
  };
  await until(() => `status names the disk of ${host.name}: ${said}`, isNamed, WITHIN_MS);
}

export async function untilRecovered(host: Host): Promise<void> {
  const isWell = async (): Promise<boolean> => {
    const readiness = await host.readiness();
    return readiness?.ready === true && !DISK_FINDING.test(JSON.stringify(readiness));
  };
  await until(() => `${host.name} has recovered: ${host.lastWords()}`, isWell, WITHIN_MS);
}

function portsIn(records: readonly SrvRecord[]): string {
  const ports = records.map(({ port }) => port);
  return ports.sort((a, b) => a - b).join();
}

/** Waits until the DNS of `host` has exactly these ports for the app. */
export async function untilResolves(host: Host, app: string, ports: readonly number[]): Promise<void> {
  const resolver = new Resolver({ timeout: 2000, tries: 1 });
  resolver.setServers([host.dns]);
  let answer = "";
  const isRight = async (): Promise<boolean> => {
    answer = await resolver.resolveSrv(`_http._tcp.${app}.patina.internal`).then(portsIn, String);
    return answer === ports.join();
  };
  await until(() => `${host.name} resolves ${app}, and has said: ${answer}`, isRight, WITHIN_MS);
}
