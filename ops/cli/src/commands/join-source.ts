/**
 * Obtains this host's configuration and keys, as the first step of `patina join`. They come either from a join bundle,
 * which is a file that `patina fleet add` created for this host, or from enrolling. To enrol, the host presents a join
 * token to a signer, which is a worker that issues certificates.
 */
import { hostname } from "node:os";
import { text as textOf } from "node:stream/consumers";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { conflictOnHost, enrol, type Received, readJoinBundle } from "@patina/provisioning";
import { readTextFile } from "@patina/system";
import { note } from "../output.js";
import { EXIT_CONFIG, findingsText } from "./check.js";

export interface SourceFlags {
  readonly etc: string;
  readonly data: string;
  readonly register?: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly name?: string;
  readonly address?: string;
  readonly wait: number;
}

const URL_START = /^[a-z]+:\/\//i;

/** If a bundle conflicts with a running agent, reports that like a failed check, and returns "conflict". */
export async function receiveHostFiles(sources: readonly string[], flags: SourceFlags): Promise<Received | "conflict"> {
  const namesSigners = sources.some((source) => URL_START.test(source));
  return namesSigners ? receiveByToken(sources, flags) : receiveFromFile(sources, flags);
}

async function receiveByToken(urls: readonly string[], flags: SourceFlags): Promise<Received> {
  const wrong = urls.find((url) => !url.startsWith("https://") || !URL.canParse(url));
  if (wrong !== undefined) {
    throw new AppError("bad-request", `${wrong} is not an https:// URL`, {
      hint: "Use a URL that `patina fleet token` printed, such as https://signer-1.internal:8080.",
    });
  }
  const { etc, data, name, address, wait: waitMs } = flags;
  const token = (await readToken(flags)).trim();
  if (token === "") {
    throw new AppError("bad-request", "a host needs a join token to enrol", {
      hint: "Pass the token from `patina fleet token --region REGION` with --token, --token-file or PATINA_JOIN_TOKEN.",
    });
  }
  return enrol({ etc, data, urls, token, name, hostname: hostname(), address, waitMs, tell: note });
}

async function readToken({ token, tokenFile }: SourceFlags): Promise<string> {
  if (tokenFile === undefined) return token ?? process.env["PATINA_JOIN_TOKEN"] ?? "";
  if (tokenFile === "-") return textOf(process.stdin);
  return readTextFile(tokenFile, { code: "bad-request", hint: "Check --token-file." });
}

async function receiveFromFile(sources: readonly string[], flags: SourceFlags): Promise<Received | "conflict"> {
  const hasEnrolmentFlag = [flags.token, flags.tokenFile, flags.name, flags.address].some((it) => it !== undefined);
  if (sources.length > 1 || hasEnrolmentFlag) {
    throw new AppError(
      "bad-request",
      "a join bundle cannot be combined with another source, a token, a name or an address",
      { hint: "To enrol with a token, name a signer by its URL, such as https://signer-1.internal:8080." },
    );
  }
  const bundle = await readJoinBundle(sources[0] ?? "");
  if (flags.register !== undefined && bundle.cluster === GLOBAL_CLUSTER)
    throw new AppError("bad-request", "--register: a router has no services to register", {
      hint: "Use it on workers.",
    });
  const conflict = await conflictOnHost(bundle, flags);
  if (conflict === undefined) return { cluster: bundle.cluster, bundle };
  note(`${findingsText(`The join bundle of ${bundle.name}`, [conflict])}Nothing was changed on this host.`);
  process.exitCode = EXIT_CONFIG;
  return "conflict";
}
