/**
 * Explains why the registrar cannot read one of its sources, and what the operator can do about it. The same text
 * appears in the registrar's log, in `patina status` and in the output of `patina join`.
 */
import { AppError, messageOf } from "@patina/base";
import type { Listing, Source, SourceName } from "./listing.ts";

/** Its message begins with "cannot read", and has no final full stop. */
export class UnreadableSource extends Error {}

const SUBJECTS: Readonly<Record<SourceName, string>> = {
  docker: "its containers",
  file: "its service files",
  consul: "Consul's services",
  kubernetes: "its pods",
};

/** Lists the source's services, and throws `UnreadableSource` if the source is at fault. */
export async function readSource(name: SourceName, source: Source): Promise<Listing> {
  return source.list().catch((cause: unknown) => {
    // Some sources also query the agent, whose client is the only one to let an `AppError` escape.
    throw cause instanceof AppError ? cause : new UnreadableSource(unreadableText(name, cause), { cause });
  });
}

export function unreadableText(name: SourceName, thrown: unknown): string {
  const message = messageOf(thrown).replace(/\.$/, "");
  const error = message.startsWith("cannot read ") ? message : `cannot read ${SUBJECTS[name]}: ${message}`;
  const remedy = remedyOf(name, thrown instanceof Error ? thrown : {});
  return remedy === undefined ? error : `${error}. ${remedy}`;
}

/** Node sets `address` to the path or host of a failed connection. */
interface SystemError {
  readonly name?: string;
  readonly code?: string;
  readonly address?: string;
}

function remedyOf(name: SourceName, error: SystemError): string | undefined {
  if (name === "docker") return engineRemedy(error);
  if (name === "file") return directoryRemedy(error);
  if (name === "kubernetes") return "Check the API server, and that the service account may list EndpointSlices";
  return undefined; // Consul's errors end with their own hints.
}

function engineRemedy({ name, code, address = "" }: SystemError): string {
  if (code === "EACCES" || code === "EPERM")
    return "Check the socket's permissions: the registrar must run as root, as the socket's owner, or in its group";
  if (name === "AbortError") return "The engine does not respond in time, so check its log";
  const isSocketDown = address.startsWith("/") && (code === "ENOENT" || code === "ECONNREFUSED");
  if (!isSocketDown) return "Check that the engine is running, and that --docker names its API";
  if (!address.includes("podman"))
    return "Start Docker, or correct the path in --docker. Podman's is /run/podman/podman.sock";
  return address.startsWith("/run/user/")
    ? "Run `systemctl --user enable --now podman.socket` as the containers' user, and enable lingering for that user"
    : "Enable Podman's socket with `systemctl enable --now podman.socket`";
}

function directoryRemedy({ code }: SystemError): string {
  return code === "EACCES" || code === "EPERM"
    ? "Check the directory's permissions"
    : "Create or mount the directory, or correct the path in --services";
}
