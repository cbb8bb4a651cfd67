/**
 * A _holder_ is everything that one party can read, such as the files that are open to one Unix user. Secrets are recognised by their
 * content, so a key is found in whichever file it appears.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { must } from "@patina/base";
import { type KeyRing, parseKeyRing } from "@patina/checkpoint";
import {
  type Authority,
  certificateId,
  createAuthority,
  hostId,
  issueCertificate,
  issueClientCertificate,
  type KeyPair,
  memberNameOf,
  openAuthority,
  type Validity,
} from "@patina/security";
import { newNodeId, systemNow } from "@patina/system";
import type { SystemdHost } from "@patina/testkit";
import { type Cluster, CLUSTERS, type Target } from "./site.ts";

export interface Holder {
  readonly name: string;
  /** The contents of its files, and other strings that it knows. */
  readonly texts: readonly string[];
  /** The Unix sockets to which it may connect, as this process sees them. */
  readonly sockets?: readonly string[];
  /** The clusters whose database files it can read. */
  readonly databases?: readonly Cluster[];
  /** DNS asks for no credential, so only one holder tries it. */
  readonly reachesDns?: true;
  /** Its token is restricted to some apps. */
  readonly isRestricted?: true;
}

const HOUR_MS = 3_600_000;
const PLACES = "/etc/patina /etc/systemd/system /var/lib/patina*";
/** Root lists the paths, because a user may be able to open a file in a directory that it cannot list. */
const KEEP_OPEN_PATHS = `while read -r path; do
  if [ -S "$path" ]; then [ ! -w "$path" ] || echo "$path"; else [ ! -r "$path" ] || echo "$path"; fi
done`;

/** What this Unix user can open on the host. */
export async function accountOn(host: SystemdHost, user: string): Promise<Holder> {
  const input = await host.run(`find ${PLACES} -ignore_readdir_race -type f,s`);
  const env = { HOME: "/" }; // The agents' users have no home directory.
  const paths = (await host.run(KEEP_OPEN_PATHS, { user, input, env })).split("\n").filter((path) => path !== "");
  const files = paths.filter((path) => !path.endsWith(".sock"));
  // Binary files are left out, and so are temporary files that have gone in the meantime.
  const printTexts = 'while read -r path; do grep -Is "" "$path" || true; printf "\\0"; done';
  return {
    name: `${user} on ${host.name}`,
    texts: (await host.run(printTexts, { user, env, input: `${files.join("\n")}\n` })).split("\0"),
    sockets: paths.filter((path) => path.endsWith(".sock")).map((path) => host.pathOf(path)),
    databases: CLUSTERS.filter((it) => files.some((path) => path.includes(`/${it}/`) && /\.db(-wal)?$/.test(path))),
  };
}

/** What an agent's process has: the files of the user that it really runs as, and its environment. */
export async function processOf({ host, cluster }: Target): Promise<Holder> {
  const unit = cluster === "global" ? "patina-global" : `patina-regional@${cluster}`;
  const dir = `/proc/${(await host.run(`systemctl show --value --property MainPID ${unit}`)).trim()}`;
  const account = await accountOn(host, (await host.run(`stat --format %U ${dir}`)).trim());
  const environment = readFileSync(host.pathOf(`${dir}/environ`), "utf8").replaceAll("\0", "\n");
  return { ...account, texts: [...account.texts, environment] };
}

export function holding(name: string, ...secrets: readonly (string | KeyPair)[]): Holder {
  return { name, texts: secrets.flatMap((it) => (typeof it === "string" ? [it] : [it.certificate, it.key])) };
}

function matchesIn({ texts }: Holder, pattern: RegExp): string[] {
  return [...new Set(texts.flatMap((text) => [...text.matchAll(pattern)].map(([all, part]) => part ?? all)))];
}

export const tokensOf = (holder: Holder): string[] => matchesIn(holder, /patina_[0-9a-f]{16}_[\w-]+/g);
export const joinTokensOf = (holder: Holder): string[] => matchesIn(holder, /patina_join_[\w.-]+/g);
export const certificatesOf = (holder: Holder): string[] =>
  matchesIn(holder, /-----BEGIN CERTIFICATE-----[^-\\]+-----END CERTIFICATE-----/g);

/** The gossip keys, the stores' keys and credentials, and a secret line of each private key. */
export function keysOf(holder: Holder): string[] {
  const patterns = [
    /"key\\?": ?\\?"([\w+/=]{40,})/g,
    /AWS_SECRET_ACCESS_KEY=\W?([\w-]+)/g,
    /BEGIN PRIVATE KEY-----\n.+\n(.+)/g,
  ];
  return patterns.flatMap((pattern) => matchesIn(holder, pattern));
}

export function storeLoginsOf({ texts }: Holder): { id: string; secret: string }[] {
  return texts.flatMap((text) => {
    const [id, secret] = [
      /AWS_ACCESS_KEY_ID=\W?(\w+)/.exec(text)?.[1],
      /AWS_SECRET_ACCESS_KEY=\W?([\w-]+)/.exec(text)?.[1],
    ];
    return id === undefined || secret === undefined ? [] : [{ id, secret }];
  });
}

export function storeKeysOf({ name, texts }: Holder): KeyRing[] {
  return texts.filter((text) => text.includes('"mode": "encrypted"')).map((text) => parseKeyRing(text, name));
}

function pairsIn(holder: Holder, isCa: boolean): KeyPair[] {
  const keys = matchesIn(holder, /-----BEGIN PRIVATE KEY-----[^-\\]+-----END PRIVATE KEY-----/g);
  return certificatesOf(holder).flatMap((certificate) => {
    const parsed = new X509Certificate(certificate);
    const key = keys.find((it) => parsed.checkPrivateKey(createPrivateKey(it)));
    return key === undefined || parsed.ca !== isCa ? [] : [{ certificate, key }];
  });
}

export const pairsOf = (holder: Holder): KeyPair[] => pairsIn(holder, false);
export const authoritiesOf = (holder: Holder): Authority[] =>
  pairsIn(holder, true).map((it) => openAuthority(it, holder.name));

export function nodeOf(holder: Holder): string {
  const { certificate } = must(pairsOf(holder)[0], `the certificate of ${holder.name}`);
  return must(memberNameOf(new X509Certificate(certificate)), "a member's name").node;
}

export function validFor(ms = HOUR_MS): Validity {
  const { wallMs } = systemNow();
  return { fromMs: wallMs - HOUR_MS, untilMs: wallMs + ms };
}

/** The CA of another fleet, whose cluster has the same name. */
export async function foreignCa(cluster: Cluster): Promise<Authority> {
  return createAuthority(cluster, validFor(), newNodeId());
}

/** A CA's key can sign for a worker, a router and an operator, whether or not that CA is meant to. */
export async function issueWith(authority: Authority): Promise<KeyPair[]> {
  const member = async (role: "regional" | "global", cluster: string): Promise<KeyPair> =>
    issueCertificate({ ...authority, cluster }, { role, node: newNodeId() }, validFor(), newNodeId());
  return Promise.all([
    member("regional", "iad"),
    member("regional", "fra"),
    member("global", "global"),
    issueClientCertificate(authority, { name: "self-made", right: "operate" }, validFor(), newNodeId()),
  ]);
}

/** The holder's strings that are not credentials, but which an agent might use to look a caller up. */
export function otherStringsOf(holder: Holder): string[] {
  const ofCertificates = certificatesOf(holder).flatMap((pem) => {
    const certificate = new X509Certificate(pem);
    const { fingerprint, fingerprint256, serialNumber, raw } = certificate;
    const member = memberNameOf(certificate);
    const ids =
      member === undefined ? [certificateId(serialNumber)] : [member.node, hostId(member.cluster, member.node)];
    return [
      fingerprint,
      fingerprint256,
      fingerprint256.replaceAll(":", "").toLowerCase(),
      serialNumber,
      raw.toString("base64"),
      ...ids,
    ];
  });
  const words = holder.texts.filter((text) => /^[!-~]+$/.test(text) && !tokensOf(holder).includes(text));
  return [...ofCertificates, ...words, ...keysOf(holder)];
}
