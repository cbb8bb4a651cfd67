/**
 * Writes random statements from the grammar's rules. It keeps track of the tables that are in scope, so that it can
 * name their columns, and can tell what SQLite would take a name such as `rowid` to mean.
 */
import { must, type Rng, type SqlValue } from "@patina/base";
import { ORDINARY_RULES, type Rules } from "./ordinary-rules.ts";
import {
  type Dialect,
  PARAMETER_STYLES,
  ParameterList,
  type Refusal,
  REFUSALS,
  type Request,
  sentValue,
} from "./request.ts";
import { groupsOf, type Source, TABLES, VIEWS } from "./schema.ts";
import { TRICKY_RULES } from "./tricky-rules.ts";

const RULES: Rules = { ...ORDINARY_RULES, ...TRICKY_RULES };
const RECURSIVE_RULES = new Set(["int", "text", "real", "condition"]);
const DEPTH_MAX = 3;
const ROW_ID_NAMES = ["rowid", "oid", "_rowid_"];

export interface Setting {
  readonly dialect: Dialect;
  /** The name of the worker that runs the statements. */
  readonly worker: string;
  /** Set for live queries. */
  readonly isFollowed?: boolean;
}

/** The refusals that can occur in a setting. */
export function refusalsOf({ dialect }: Setting): Refusal[] {
  const impossible = dialect === "api" ? [] : ["type", "real"];
  return (Object.keys(REFUSALS) as Refusal[]).filter((kind) => !impossible.includes(kind));
}

/** Returns the statements that a text of the grammar stands for, such as `{write};; {write}`. */
export function generate(rng: Rng, setting: Setting, text: string): Request[] {
  return new StatementWriter(rng, setting).write(text);
}

/** A source as one statement uses it. */
interface Use extends Source {
  /** Its text after FROM, UPDATE or INTO. */
  readonly text: string;
  readonly alias: string;
  readonly isTarget: boolean;
}

/** What an action changes here lasts until the end of the alternative that contains it. */
interface Scope {
  /** The sources of each enclosing SELECT, innermost first. */
  levels: readonly (readonly Use[])[];
  depth: number;
  /** Whether subqueries must keep away from the write's target. */
  avoidsTarget: boolean;
}

/** What is known about the statement that is being written. */
interface Draft {
  readonly parameters: ParameterList;
  readonly refusals: Map<Refusal, "may" | "must">;
  readonly rules: Set<string>;
  /** Whether its expressions may name implicit row ids. Most must not, or little else would be tested. */
  readonly usesRowIds: boolean;
  isOrdered: boolean;
  target?: Use;
  commonTable?: Source;
}

class StatementWriter {
  readonly #rng: Rng;
  readonly #setting: Setting;
  readonly #finished: Request[] = [];
  #draft: Draft;
  #sql = "";
  #aliases = 0;

  constructor(rng: Rng, setting: Setting) {
    this.#rng = rng;
    this.#setting = setting;
    this.#draft = this.#newDraft();
  }

  write(text: string): Request[] {
    this.#expand(`${text};;`, { levels: [], depth: 0, avoidsTarget: false });
    return this.#finished;
  }

  #newDraft(): Draft {
    const parameters = new ParameterList(this.#pick(PARAMETER_STYLES));
    return { parameters, refusals: new Map(), rules: new Set(), usesRowIds: this.#rng.chance(0.1), isOrdered: false };
  }

  #expand(text: string, outer: Scope): void {
    const scope = { ...outer };
    for (const piece of text.split(/(\{[^{}]+\}|;;)/)) {
      if (piece === ";;") this.#finish();
      else if (!piece.startsWith("{")) this.#sql += piece;
      else {
        const [, name = "", argument = ""] = /^\{([=.]|\w+) ?(.*)\}$/.exec(piece) ?? [];
        this.#draft.rules.add(name);
        const depth = scope.depth + Number(RECURSIVE_RULES.has(name));
        const alternatives = RULES[name]?.slice(0, depth > DEPTH_MAX && RECURSIVE_RULES.has(name) ? 1 : undefined);
        const replacement = alternatives === undefined ? this.#act(name, argument, scope) : this.#pick(alternatives);
        this.#expand(replacement, { ...scope, depth });
      }
    }
  }

  #finish(): void {
    const { parameters, refusals, rules, isOrdered } = this.#draft;
    this.#finished.push({ sql: this.#sql.trim(), ...parameters.forms(), refusals, rules, isOrdered });
    this.#sql = "";
    this.#draft = this.#newDraft();
  }

  /** Performs an action of the grammar, and returns the text that replaces it. */
  #act(name: string, argument: string, scope: Scope): string {
    const draft = this.#draft;
    const target = (): Use => must(draft.target, "a target");
    const [first, joined] = scope.levels[0] ?? [];
    const own = (): Use => must(first, "a source");
    const silently = (_effect: unknown): string => "";
    const enter = (use: Use): unknown => (scope.levels = [[use], ...scope.levels]);
    const actions: Readonly<Record<string, () => string>> = {
      // These change the scope. `{read}` opens a SELECT on a source, which `{from}` then names.
      read: () => silently(enter(this.#source("", scope))),
      join: () => silently((scope.levels = scope.levels.with(0, [own(), this.#source(argument, scope)]))),
      leave: () => silently((scope.levels = scope.levels.slice(1))),
      into: () => this.#chooseTarget(argument).text,
      target: () => silently(enter(this.#chooseTarget(argument))) + target().text,
      conflicting: () => silently(enter(target())) + silently((scope.avoidsTarget = true)),
      otherTables: () => silently((scope.avoidsTarget = true)),
      allTables: () => silently((scope.avoidsTarget = false)),
      groups: () => this.#commonTable(),
      // These name the innermost source, the one joined to it, and their columns.
      from: () => own().text,
      joined: () => (argument === "" ? must(joined, "a join").text : `${must(joined, "a join").alias}.${argument}`),
      ".": () => `${own().alias}.${argument}`,
      key: () => String(own().key.map((column) => `${own().alias}.${column}`)),
      hasKey: () => (first === undefined ? "true" : `({key}) = ({${first.keyType}Key})`),
      column: () => this.#column(argument, scope),
      lookalike: () => this.#lookalike(scope),
      rowIdName: () => this.#spell(this.#pick(ROW_ID_NAMES)),
      // These fit the write's target.
      keyNames: () => target().key.join(", "),
      newKey: () => `{${target().keyType}Key}`,
      keyOfRow: () => `{${target().keyType}KeyOfRow}`,
      wholeRow: () =>
        target().rest === undefined
          ? "VALUES ({int}, {textKey}, {text}, {digit}, {real})"
          : `VALUES ({newKey}, {int}, {text}, {real}${target().rest})`,
      me: () => `'${this.#setting.worker}'`,
      // Parameters. `{=JSON}` is a plain one, `{operand JSON}` takes part in arithmetic, and `{list JSON}` is read as JSON.
      "=": () => draft.parameters.add(argument, promisedValue(argument, this.#setting.dialect)),
      operand: () => draft.parameters.add(argument, Number(argument)),
      list: () => draft.parameters.add(argument, argument) + (this.#setting.dialect === "api" ? "" : "{must list}"),
      again: () => draft.parameters.again(),
      colliding: () =>
        this.#setting.isFollowed === true ? "0" : `${draft.parameters.addColliding()}{must colliding names}`,
      // These tell the comparison what to expect.
      may: () => this.#refusal(argument as Refusal, "may"),
      must: () => this.#refusal(argument as Refusal, "must"),
      onApi: () => (this.#setting.dialect === "api" ? `{${argument}}` : ""),
      readsSchema: () => (this.#setting.isFollowed === true ? "{must schema}" : ""),
      ordered: () => silently((draft.isOrdered = true)),
    };
    return must(actions[name], `a rule or an action called ${name}`)();
  }

  #refusal(kind: Refusal, certainty: "may" | "must"): string {
    if (refusalsOf(this.#setting).includes(kind)) this.#draft.refusals.set(kind, certainty);
    return "";
  }

  #chooseTarget(name: string): Use {
    const table = TABLES.find((it) => it.name === name) ?? this.#pick(TABLES);
    this.#draft.target = { ...this.#use(table, this.#pick(["", "", "main."]), this.#rng.chance(0.25)), isTarget: true };
    return this.#draft.target;
  }

  /** Chooses a table, a view or the common table expression, unless `name` says which. */
  #source(name: string, { levels, avoidsTarget }: Scope): Use {
    const { commonTable, target } = this.#draft;
    const sources = [...TABLES, ...VIEWS, ...(commonTable === undefined ? [] : [commonTable, commonTable])];
    const source = this.#pick(
      sources.filter((it) => (name === "" ? !avoidsTarget || it.table !== target?.table : it.name === name)),
    );
    const isShadowed = source !== commonTable && source.name === commonTable?.name;
    const prefix = isShadowed || (source !== commonTable && this.#rng.chance(0.15)) ? "main." : "";
    const isNameTaken = levels.flat().some((it) => it.name === source.name);
    return this.#use(source, prefix, isNameTaken || this.#rng.chance(0.3));
  }

  #use(source: Source, prefix: string, hasAlias: boolean): Use {
    const text = prefix + this.#spell(source.name);
    const alias = hasAlias ? `a${++this.#aliases}` : this.#spell(source.name);
    return { ...source, text: hasAlias ? `${text} AS ${alias}` : text, alias, isTarget: false };
  }

  #commonTable(): string {
    const from = this.#pick(["t", "u", "o"]);
    const name = this.#pick(["c", "replace", "t", "u"]);
    this.#draft.commonTable = groupsOf(from, name);
    return `${name} (id, n, s, r) AS (SELECT n, count(*), max(s), min(r) FROM main.${from} GROUP BY n)`;
  }

  #column(name: string, { levels }: Scope): string {
    const use = this.#rng.pick(this.#rng.chance(0.7) ? (levels[0] ?? []) : levels.flat());
    if (use === undefined) return { n: "{intConstant}", s: "{textConstant}" }[name] ?? "{realConstant}";
    const isUnambiguous = levels[0]?.length === 1 && levels[0][0] === use;
    return isUnambiguous && this.#rng.chance(0.7) ? this.#spell(name) : `${use.alias}.${this.#spell(name)}`;
  }

  /** Returns a name like `rowid`, marked as a refusal if SQLite takes it for a row id that Patina does not offer. */
  #lookalike({ levels }: Scope): string {
    const name = this.#pick(ROW_ID_NAMES);
    const qualifier = this.#rng.chance(0.5) ? this.#rng.pick(levels.flat()) : undefined;
    // SQLite searches from the inside out, and on each level prefers a declared column.
    for (const level of qualifier === undefined ? levels : [[qualifier]]) {
      const declared = level.filter(({ lookalikes }) => lookalikes.includes(name));
      const [found, ...others] = declared.length > 0 ? declared : level.filter(({ hasRowId }) => hasRowId);
      if (found === undefined) continue;
      const text = (qualifier === undefined ? "" : `${qualifier.alias}.`) + this.#spell(name);
      if (others.length > 0) break;
      if (declared.length > 0 || (found.isTarget && found.keyType === "int")) return text;
      if (this.#draft.usesRowIds) return `${text}{must row id}`;
      break;
    }
    return "{column n}";
  }

  #spell(name: string): string {
    const cased = this.#rng.chance(0.15) ? name.toUpperCase() : name;
    const quoted = [`"${cased}"`, `[${cased}]`, `\`${cased}\``];
    return name.includes(" ") || this.#rng.chance(0.25) ? this.#pick(quoted) : cased;
  }

  #pick<T>(items: readonly T[]): T {
    return must(this.#rng.pick(items), "an alternative");
  }
}

/** The value that the manual promises for a JSON parameter outside arithmetic and JSON functions. */
function promisedValue(json: string, dialect: Dialect): SqlValue {
  const value = sentValue(json);
  return typeof value === "number" && Number.isInteger(value) && dialect === "api" ? BigInt(value) : value;
}
