/**
 * Decides what two kinds of JSON parameter mean, from the way in which the statement uses them.
 *
 * - `2.0` is a real in arithmetic, so that `5 / ?` is 2.5. But wherever it or its result may meet text or a BLOB key, it
 *   is the integer 2, and so matches '2'. Many programs cannot choose which of the two spellings they send.
 * - `[2, 4]` stands for two bytes, but `json_each` takes it as a list. As bytes, SQLite would read it as binary JSON.
 *
 * If a statement may need both meanings, it is refused.
 */
import { AppError, type SqlValue, type Statement } from "@patina/base";
import { Flow, type FlowColumns, ParameterFlows } from "./parameter-flow.ts";
import { mapParameters, numberParameters } from "./parameters.ts";
import { type Token, tokenize } from "./tokens.ts";

/** Quick tests of the SQL, which spare most statements the analysis. */
const MAY_COMPUTE = /[-+*/%]/;
const MAY_READ_JSON = /json|->/i;

/** A parameter's number, or its name without the prefix. */
type Key = number | string;

interface Analysis {
  readonly uses: ReadonlyMap<Key, Flow>;
  readonly divides: boolean;
  readonly hasJsonRows: boolean;
}

/** The uses of one statement's parameters. The statement is analysed when a value first needs it. */
export class JsonParameters {
  readonly #sql: string;
  readonly #columnsIn: (tokens: readonly Token[]) => FlowColumns;
  readonly #mayCompute: boolean;
  readonly #mayReadJson: boolean;
  #analysis: Analysis | undefined;

  constructor(sql: string, columnsIn: (tokens: readonly Token[]) => FlowColumns) {
    this.#sql = sql;
    this.#columnsIn = columnsIn;
    this.#mayCompute = MAY_COMPUTE.test(sql);
    this.#mayReadJson = MAY_READ_JSON.test(sql);
  }

  /**
   * Returns the values to bind. `isOwnApi` is false for Corrosion's protocol, in which `2.0` is always a real, and a list
   * always stands for bytes. Throws `sql-not-allowed`.
   */
  valuesOf(params: Statement["params"], isOwnApi: boolean): Statement["params"] {
    const isInQuestion = (value: SqlValue): boolean =>
      value instanceof Uint8Array ? this.#mayReadJson : isOwnApi && isWholeReal(value);
    if (!Object.values(params).some(isInQuestion)) return params;
    return mapParameters(params, (value, key) => {
      if (!isInQuestion(value)) return value;
      if (isWholeReal(value)) return this.#mayCompute && this.#isReal(value, key) ? value : BigInt(value);
      if (!isOwnApi && this.#analysed().uses.get(key)?.sinks.has("json-rows") === true) throw unclearList(key);
      return isOwnApi && value instanceof Uint8Array && this.#isList(key) ? `[${value.join()}]` : value;
    });
  }

  #isReal(value: number, key: Key): boolean {
    const { uses, divides } = this.#analysed();
    const { sinks, isComputed, isDivided } = uses.get(key) ?? new Flow();
    if (sinks.values().every((sink) => sink === "number")) return isComputed;
    // Only a division gives another number for a real than for the equal integer.
    if (isDivided || (divides && sinks.has("untraced"))) throw unclearReal(value, key);
    return false;
  }

  #isList(key: Key): boolean {
    const { uses, hasJsonRows } = this.#analysed();
    const { sinks } = uses.get(key) ?? new Flow();
    const mayReachRows = hasJsonRows && sinks.has("untraced");
    if (sinks.has("json") || mayReachRows || (sinks.has("json-rows") && sinks.size > 1)) throw unclearList(key);
    return sinks.has("json-rows");
  }

  #analysed(): Analysis {
    if (this.#analysis !== undefined) return this.#analysis;
    const tokens = tokenize(this.#sql);
    const { numberOf, names } = numberParameters(tokens);
    const flows = new ParameterFlows(tokens, this.#columnsIn(tokens));
    const uses = new Map<Key, Flow>();
    for (const [parameter, ofParameter] of flows.all()) {
      const number = numberOf.get(parameter) ?? 0;
      const key = names.get(number) ?? number;
      const known = uses.get(key) ?? new Flow();
      uses.set(number, known).set(key, known);
      known.add(ofParameter);
    }
    this.#analysis = { uses, divides: flows.divides, hasJsonRows: flows.hasJsonRows };
    return this.#analysis;
  }
}

export function isWholeReal(value: SqlValue): value is number {
  return typeof value === "number" && Number.isSafeInteger(value);
}

function unclearReal(value: number, key: Key): AppError {
  const message = `parameter ${key} is ${value}.0, and the statement may need it both as a real and as an integer`;
  return new AppError("sql-not-allowed", message, {
    hint: `Write CAST(? AS REAL) where it must be a real, or send ${value} without a decimal point.`,
  });
}

function unclearList(key: Key): AppError {
  const message = `parameter ${key} is a list that stands for bytes, but the statement may read it as JSON`;
  return new AppError("sql-not-allowed", message, {
    hint: 'Send JSON as text, such as "[2,4]". If you mean bytes, write CAST(? AS BLOB).',
  });
}
