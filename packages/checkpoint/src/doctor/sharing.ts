/** Finds the clusters that share a store, and tells `patina checkpoint doctor` what their hosts can do to each other. */
import { messageOf } from "@patina/base";
import { foldersIn } from "../manifest/whole-store.ts";
import { hasLeft } from "../moving/move-records.ts";
import type { ObjectStore } from "../object-store.ts";
import { advice, good, type Probe } from "./examination.ts";

/** `configured` names clusters that use the store, but may not have written yet. Sharing never makes a store unusable. */
export async function probeSharing(objects: ObjectStore, configured: readonly string[]): Promise<Probe> {
  const question = "sharing";
  try {
    const clusters = [...new Set([...configured, ...(await foldersIn(objects, "v1/"))])].sort();
    const moved: string[] = [];
    for (const cluster of clusters) if (await hasLeft(objects, cluster)) moved.push(cluster);
    const users = clusters.filter((cluster) => !moved.includes(cluster));
    return { question, ...judgeSharing(users, moved) };
  } catch (error) {
    return { question, ...advice(`the store's clusters cannot be listed: ${messageOf(error)}`) };
  }
}

function judgeSharing(users: readonly string[], moved: readonly string[]): Omit<Probe, "question"> {
  const risks: string[] = [];
  if (users.length > 1)
    risks.push(
      `${users.join(", ")} share this store: with its credentials and key, any of their hosts, even a revoked one, can read all their data and roll them back. To give each cluster its own store, see ops/guide/operate/backups.md#a-store-for-each-cluster`,
    );
  if (moved.length > 0)
    risks.push(
      `${moved.join(", ")} moved away, but this store's credentials and key still open any checkpoints that were left here. Replace those credentials, unless you have done so since the move`,
    );
  if (risks.length > 0) return advice(risks.join(". "));
  return good(users.length === 0 ? "no cluster has objects here" : `no cluster but ${users.join("")} has objects here`);
}
