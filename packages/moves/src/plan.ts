/** The next step of a move. It follows from what the regions have, so a move that was interrupted continues with the step that is missing. */
import type { MachineAt } from "./in-region.js";
import { type Settling, settleLives, stay, step } from "./settle.js";
import {
  appOfNote,
  firstNote,
  hasNotedRow,
  hasToldRow,
  isNoted,
  isOver,
  isSameApp,
  type MoveStep,
  type NotedAt,
  noteOf,
  stepAt,
  Survey,
} from "./survey.js";

export interface MoveWish {
  /** A region that was read. */
  readonly to: string;
  /** Chooses among machines of one id. */
  readonly app?: string | undefined;
  /** Every region of the fleet was read. */
  readonly isWhole: boolean;
}

export type MovePlan =
  | Exclude<Settling, { readonly kind: "orphaned" | "unread" }>
  | { readonly kind: "done" }
  /** No region has the machine. */
  | { readonly kind: "absent" }
  /** The machine is moving from one region to another, which is not the wanted one. */
  | { readonly kind: "underway"; readonly from: string; readonly to: string };

export function planMove(places: readonly MachineAt[], wish: MoveWish): MovePlan {
  const survey = new Survey(places, wish.isWhole);
  const to = survey.at(wish.to);
  if (to === undefined) return { kind: "absent" };
  const [machine, ...more] = survey.machines().filter((it) => isSameApp(it.app, wish.app));
  if (machine !== undefined && more.length > 0)
    return { kind: "ambiguous", regions: [machine, ...more].map(({ region }) => region) };
  const app = wish.app ?? machine?.app;
  const heads = survey.heads().filter((head) => isSameApp(appOfNote(head), app));
  const leaving = heads.find((head) => head === machine && head.note.state === "leaving" && hasNotedRow(head));
  if (leaving !== undefined && leaving.region !== to.region) return arrive(survey, leaving, to);
  if (leaving !== undefined && survey.at(leaving.note.region) === undefined)
    return stay(survey, leaving, leaving, leaving.note.region);
  const settling = settleLives(survey, heads);
  // Whoever moves the machine says that it runs.
  if (settling?.kind === "orphaned") return step(settling.revival);
  if (settling?.kind === "step" && isCancelledBy(settling.step, to, machine))
    return stay(survey, to, to, to.note.region);
  if (settling !== undefined && settling.kind !== "unread") return settling;
  if (machine === undefined) return release(survey, to, app);
  return machine === to ? { kind: "done" } : leave(survey, machine, to);
}

/** Whether the step would delete the old row of an unfinished move in the very region that is wanted. That row counts again instead. */
function isCancelledBy({ kind, region, note }: MoveStep, to: MachineAt, machine: MachineAt | undefined): to is NotedAt {
  if (kind !== "depart" || region !== to.region || !isNoted(to) || machine?.region !== note.region) return false;
  return to.note.state === "leaving" && to.note.number === note.number && to.note.region === note.region;
}

function leave(survey: Survey, from: MachineAt, to: MachineAt): MovePlan {
  const taken = to.row === undefined ? [from, to].find((it) => survey.isReserved(it, from.app)) : to;
  if (taken !== undefined) return { kind: "occupied", region: taken.region };
  const note =
    isNoted(from) && hasToldRow(from) && from.note.life !== undefined
      ? noteOf(from, survey.nextNumber, "leaving", to.region)
      : firstNote(from, survey.nextNumber, "leaving", to.region);
  return step({ ...stepAt(from, from.app, true), kind: "leave", note });
}

function arrive(survey: Survey, from: NotedAt, to: MachineAt): MovePlan {
  const { region, note, app } = from;
  if (note.region !== to.region) return { kind: "underway", from: region, to: note.region };
  if (to.row !== undefined || survey.isReserved(to, app)) return { kind: "occupied", region: to.region };
  const arrived = { ...noteOf(from, note.number, "here", region), open: true } as const;
  return step({ ...stepAt(to, app), kind: "arrive", row: from.row ?? {}, note: arrived });
}

/** The machine has ended. The wanted region stops keeping its id out, and a row that it creates has a life of its own. */
function release(survey: Survey, to: MachineAt, app: string | undefined): MovePlan {
  const isKeptOut = isNoted(to) && to.note.state === "gone" && !isOver(to) && isSameApp(appOfNote(to), app);
  if (!isKeptOut || !survey.isWhole) return { kind: "absent" };
  const note = firstNote(to, survey.nextNumber, "here", to.region);
  return step({ ...stepAt(to, appOfNote(to)), kind: "stay", note });
}
