/**
 * Prepares an app's machines for the dashboard. The input is the app's placement, the API response that lists its
 * regions with their machine rows. Each row becomes a `Machine`, which has a status badge and, if the machine gets no
 * traffic, the reason.
 */
import type { PlacedRegion, Placement } from "@patina/client";
import {
  type ContainerLabel,
  containerOf,
  defaultEndpointRules,
  machineIdOf,
  readColumn,
  REASON_TEXTS,
  rowOutOfServiceReason,
  type RegionMachines,
  statusOfRow,
  tagsOf,
  weightOf,
} from "@patina/endpoints";
import { type Tone, toneOfStatus } from "./tones.ts";

export type Region = PlacedRegion & RegionMachines & { readonly leftOut?: number };
export type PlacementAnswer = Pick<Placement, "endpoints"> & {
  readonly result: "found" | "absent" | "unknown";
  readonly local?: true;
  readonly regions: readonly Region[];
  readonly missing: readonly { readonly region: string }[];
};

export interface Machine {
  readonly id: string;
  readonly region: string;
  readonly worker: string;
  readonly address: string;
  readonly container: ContainerLabel | undefined;
  readonly tags: readonly string[];
  readonly weight: number;
  /** The badge's colour. An `idle` machine is not meant to run. A `bad` machine should get traffic, but cannot. */
  readonly tone: Tone;
  /** The label of the machine's badge. */
  readonly word: string;
  /** Why the machine gets no traffic. */
  readonly why?: string | undefined;
}

/** `rules` say which column holds the address, and which values a started machine has. */
export function machinesIn(placed: Region, rules = defaultEndpointRules): Machine[] {
  const { region, instances, hosts = {}, source } = placed;
  return instances.map((row): Machine => {
    const text = (column: string): string => {
      const value = readColumn(row, column);
      return typeof value === "string" ? value : (JSON.stringify(value) ?? "");
    };
    // `hosts` is keyed by the name of the column that holds a row's worker.
    const workerColumn = Object.keys(hosts)[0] ?? "worker";
    const identity = {
      id: machineIdOf(row, rules),
      region,
      worker: text(workerColumn),
      address: text(rules.addressColumn),
      container: containerOf(row),
      tags: tagsOf(row),
      weight: weightOf(row),
    };
    const { status, cause } = statusOfRow(placed, row, rules);
    if (status !== "healthy") return { ...identity, tone: toneOfStatus(status), word: status, why: cause };
    // Even a started machine may get no traffic, for example because its worker is down or drained.
    const reason = rowOutOfServiceReason(placed, row, rules);
    if (reason !== undefined)
      return { ...identity, tone: "bad", word: reason.replace("-", " "), why: REASON_TEXTS[reason] };
    // Unless the region itself has answered, the row shows only the machine's last known state.
    const isLive = source === "region";
    return isLive
      ? { ...identity, tone: "good", word: status }
      : { ...identity, tone: "warn", word: `last seen ${status}` };
  });
}

interface RegionExplanation {
  readonly region: string;
  readonly descriptions?: readonly { readonly id: string; readonly status: string; readonly cause?: string }[];
}
/** A standalone worker explains its own region, and a router explains every region. */
export type Explanation =
  | RegionExplanation
  | { readonly regions: readonly { readonly says: RegionExplanation | null }[] };

/** Adds each failing check's output. The explanation is older than the machines, so it counts only where they agree. */
export function withOutputs(machines: readonly Machine[], explanation: Explanation | undefined): readonly Machine[] {
  if (explanation === undefined) return machines;
  const regions = "regions" in explanation ? explanation.regions.map(({ says }) => says) : [explanation];
  return machines.map((machine) => {
    if (machine.why === undefined) return machine;
    const descriptions = regions.find((it) => it?.region === machine.region)?.descriptions;
    const { status, cause } = descriptions?.find(({ id }) => id === machine.id) ?? {};
    return status === machine.word && cause !== undefined ? { ...machine, why: cause } : machine;
  });
}
