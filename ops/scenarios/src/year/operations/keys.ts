/** Operations on credentials and keys. */
import { join } from "node:path";
import { must, type Rng } from "@patina/base";
import { patina, type Scene, whereIs } from "../world.ts";

const ROTATION_ROUNDS = 3;

/** A token and a person's certificate are made, used and revoked. */
export async function revoke(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, credentials } = scene;
  const cluster = must(rng.pick(fleet.clusters), "a cluster");
  const [where, dir] = [whereIs(cluster), join(fleet.dir, "person")];
  const secret = (await patina(scene, "token", "create", "--right", "write", "--expires", "365d", ...where)).trim();
  const authority = fleet.authority(cluster);
  await patina(scene, "tls", "client", "--ca", authority, "--name", "person", "--right", "read", "--out", dir);
  const revocations = [
    { credential: credentials.token("token", cluster, secret), args: ["token", secret] },
    {
      credential: credentials.certificate("certificate", cluster, join(dir, cluster)),
      args: ["certificate", join(dir, `${cluster}.crt`)],
    },
  ];
  for (const { credential, args } of revocations) {
    await credentials.untilAccepted(credential);
    await patina(scene, "revoke", ...args, ...where);
    credentials.expectRefused(credential);
  }
}

export async function rotateKeys(scene: Scene, rng: Rng): Promise<void> {
  const cluster = must(rng.pick(scene.fleet.clusters), "a cluster");
  for (let round = 1; round <= ROTATION_ROUNDS; round++) await deliver(scene, "rotate", ...whereIs(cluster));
}

export async function renew(scene: Scene): Promise<void> {
  await deliver(scene, "renew");
}

async function deliver(scene: Scene, ...args: readonly string[]): Promise<void> {
  const { fleet } = scene;
  const printed = await patina(scene, "fleet", ...args, "--out", join(fleet.dir, "host-files"));
  if (scene.accidents.includes("power-loss")) await scene.calm(); // A host without power takes no file.
  // Host by host: eight commands at once would starve the agents, with which they share the cores here.
  for (const line of printed.trim().split("\n")) await fleet.deliver(line);
}
