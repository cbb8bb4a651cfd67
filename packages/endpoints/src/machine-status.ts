/**
 * Describes a machine for people: whether it is starting, healthy, failing or stopped, why, and which container runs
 * it. `patina status`, `patina apps explain`, the history and the dashboard all use these words. Traffic and the
 * counts of machines treat a starting machine as failing, but it does not make its app unhealthy.
 *
 * A registrar writes these facts into the row's `meta`, so they change together with the row's state. Rows without them
 * are described from their state, their tags and the registrar's report.
 */
import { printable } from "@patina/base";
import { type MachineRow, STATUS_KEY, STATUS_PATTERN, wholeMetaOf } from "./labels.ts";
import { canFailOpen, isFailing, type Reason, REASON_TEXTS } from "./out.ts";

export const STATUSES = ["starting", "healthy", "failing", "stopped"] as const;
export type Status = (typeof STATUSES)[number];

export interface MachineStatus {
  readonly status: Status;
  /** Why the machine is not healthy, such as `the container exited with status 1`. */
  readonly cause?: string | undefined;
}

export interface ContainerLabel {
  readonly name: string;
  readonly image?: string | undefined;
  /** The systemd unit that runs the container. */
  readonly unit?: string | undefined;
}

const CONTAINER_KEYS = { name: "patina_container", image: "patina_image", unit: "patina_unit" } as const;
/** Longer causes, names and images are truncated. With its status, a cause stays below Consul's limit of 512. */
const DESCRIPTION_CHARS_MAX = 200;

/** Returns the entries that a registrar adds to a row's `meta`. A status without a cause follows from the row itself. */
export function describingMeta({ status, cause }: MachineStatus, container?: ContainerLabel): Record<string, string> {
  const entries: [string, string | undefined][] = [
    [CONTAINER_KEYS.name, shortened(container?.name)],
    [CONTAINER_KEYS.image, shortened(container?.image)],
    [CONTAINER_KEYS.unit, shortened(container?.unit)],
    [STATUS_KEY, cause && `${status}: ${shortened(cause)}`],
  ];
  return Object.fromEntries(entries.flatMap(([key, value]) => (value ? [[key, value]] : [])));
}

export function containerOf(row: MachineRow): ContainerLabel | undefined {
  const meta = metaIfItHas(row, CONTAINER_KEYS.name);
  const [name, image, unit] = Object.values(CONTAINER_KEYS).map((key) => shortened(meta[key]));
  return name ? { name, ...(image && { image }), ...(unit && { unit }) } : undefined;
}

/** The status that a registrar has written into the row. Its cause never includes a check's output. */
export function writtenStatusOf(row: MachineRow): MachineStatus | undefined {
  const [, status, cause] = STATUS_PATTERN.exec(metaIfItHas(row, STATUS_KEY)[STATUS_KEY] ?? "") ?? [];
  return status === undefined ? undefined : { status: status as Status, cause: shortened(cause) };
}

interface StatusEvidence {
  readonly row: MachineRow;
  readonly isStarted: boolean;
  /** The result of `failedCheckOutput`. */
  readonly check?: string | undefined;
  readonly reason?: Reason | undefined;
}

/**
 * A started machine is `healthy` even if a `reason` such as a drain keeps traffic away, so callers show that reason
 * instead. The row outranks the registrar's report, which is sent separately, and may be about an earlier state.
 */
export function statusOf({ row, isStarted, check, reason }: StatusEvidence): MachineStatus {
  if (isStarted) return { status: "healthy" };
  const written = writtenStatusOf(row);
  if (written === undefined) return { status: isFailing(check) ? "failing" : "stopped", cause: check };
  // Only the registrar ends a start, so without it, the machine would be starting forever.
  if (written.status === "starting" && reason !== undefined && canFailOpen(reason))
    return { status: "failing", cause: REASON_TEXTS[reason] };
  if (written.status === "starting" && check?.startsWith("check ") === true)
    return { status: "starting", cause: `${written.cause} (${check})` };
  return check?.startsWith(`${written.cause}: `) === true ? { ...written, cause: check } : written;
}

/** For example, `failing: the container exited with status 1`. */
export function statusText({ status, cause }: { status: string; cause?: string | undefined }): string {
  return cause === undefined ? status : `${status}: ${cause}`;
}

/** The search in the raw text saves parsing the metadata of most rows. */
function metaIfItHas(row: MachineRow, key: string): Record<string, string> {
  return typeof row["meta"] === "string" && row["meta"].includes(key) ? wholeMetaOf(row) : {};
}

/** Any client can write `meta`, so its values are made printable and short again when they are read. */
export function shortened(text = ""): string {
  const line = printable(text);
  return line.length <= DESCRIPTION_CHARS_MAX
    ? line
    : `${line.slice(0, DESCRIPTION_CHARS_MAX - 1).replace(/[\uD800-\uDBFF]$/, "")}…`;
}
