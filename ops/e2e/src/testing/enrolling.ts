/** Hosts that enrol, and what they keep. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type CommandResult, type Fleet, type Host, outputOf } from "@patina/testkit";

export async function joinToken(fleet: Fleet, ...flags: readonly string[]): Promise<{ token: string }> {
  const printed = await outputOf(fleet.patina("fleet", "token", "--region", "iad", "--output", "json", ...flags));
  return JSON.parse(printed) as { token: string };
}

/** The hosts of a test share one host name, and the address by which the kit calls them may be a name. */
export async function enrol(host: Host, signer: Host, token: string, release?: string): Promise<CommandResult> {
  const address = host.address === host.ip ? [] : ["--address", host.address];
  const args = [signer.api, "--token", token, "--name", host.name, ...address];
  return release === undefined ? host.join(...args) : host.joinAs(release, args);
}

export function keyFileOf({ disk, cluster }: Host, name: string): string {
  return readFileSync(join(disk, cluster, "tls", name), "utf8");
}

export function certificateOf(host: Host): X509Certificate {
  return new X509Certificate(keyFileOf(host, "member.crt"));
}
