/**
 * Follows a parameter's value through a statement: outwards through arithmetic, parentheses, CASE and the functions that
 * pass it on, and from an alias to its uses. In `SET s = abs(n / ?)`, the value is divided, and ends in the column `s`.
 */
import { type OutlineNode, outlineOf } from "./outline.ts";
import type { Token } from "./tokens.ts";

/**
 * Where a value ends:
 *
 * - `number`: where 2 and 2.0 mean the same, such as in a REAL column, or in a comparison with one.
 * - `text`: where they may differ, such as in a TEXT column, a BLOB key or `||`.
 * - `json-rows`: in `json_each` or `json_tree`. `json`: in another JSON function or operator.
 * - `untraced`: in the result of a subquery, from where it may go anywhere.
 */
export type Sink = "number" | "text" | "json-rows" | "json" | "untraced";

/** All that happens to a value. */
export class Flow {
  readonly sinks = new Set<Sink>();
  /** Whether the value takes part in arithmetic on its way, and in a division. */
  isComputed = false;
  isDivided = false;

  add(other: Flow): void {
    for (const sink of other.sinks) this.sinks.add(sink);
    this.isComputed ||= other.isComputed;
    this.isDivided ||= other.isDivided;
  }
}

/** What the schema says about a statement's columns. */
export interface FlowColumns {
  /** The case-folded names of the columns that compare numbers as numbers. */
  readonly numeric: ReadonlySet<string>;
  /** For a write, where each assigned expression ends, by its first token. */
  readonly stored: ReadonlyMap<Token | undefined, Sink> | undefined;
}

/** Functions that return one of their arguments, or a number of the same type. */
const PASSING =
  /^(abs|ceil(ing)?|coalesce|floor|i?if|ifnull|(un)?likely|likelihood|max|min|nullif|sum|trunc|lag|lead|\w+_value)$/;
/** Other functions that take their arguments as numbers. */
const NUMERIC =
  /^(avg|count|date|datetime|exp|julianday|ln|log\d*|mod|pow(er)?|round|sign|sqrt|strftime|time|total|typeof|unixepoch)$/;
const JSON_ROWS = /^jsonb?_(each|tree)$/;
const ARITHMETIC = new Set(["+", "-", "*", "/", "%"]);
/** These bind more tightly than arithmetic, and so belong to its operands. */
const TIGHT = new Set(["||", "->", "->>"]);
const COMPARING = new Set(["=", "==", "<", "<=", ">", ">=", "<>", "!=", "IS", "IN", "BETWEEN", "LIKE", "GLOB"]);
/** SQLite also accepts these keywords as the names of columns. */
const KEYWORDS_AS_NAMES = /^(ASC|BY|DESC|DO|OFFSET|WINDOW|WITH)$/;
/** What precedes an expression that is only tested, sorted by or counted. */
const CONSUMING = new Set(["WHERE", "HAVING", "ON", "AND", "OR", "NOT", "WHEN", "BY", "LIMIT", "OFFSET"]);
/** A value is untraced in a sum with more nodes on one side. Without a limit, the analysis could take quadratic time. */
const SUM_NODES_MAX = 32;

/** An expression's first and last node, which are siblings. */
interface Span {
  readonly first: OutlineNode;
  readonly last: OutlineNode;
}

export class ParameterFlows {
  readonly #nodes: readonly OutlineNode[];
  readonly #columns: FlowColumns;
  readonly #byName: ReadonlyMap<string, readonly OutlineNode[]>;
  readonly #flows = new Map<OutlineNode, Flow>();
  /** Whether the statement has a division, or calls `json_each` or `json_tree`, anywhere. */
  readonly divides: boolean;
  readonly hasJsonRows: boolean;

  constructor(tokens: readonly Token[], columns: FlowColumns) {
    this.#nodes = outlineOf(tokens);
    this.#columns = columns;
    this.#byName = Map.groupBy(this.#nodes, ({ kind, text }) => (kind === "name" ? text : ""));
    this.divides = this.#nodes.some(({ text }) => text === "/");
    this.hasJsonRows = this.#nodes.some(({ text }) => JSON_ROWS.test(text));
  }

  /** Each occurrence of a parameter, with its flow. */
  *all(): Generator<[parameter: Token, flow: Flow]> {
    for (const node of this.#nodes) if (node.start.kind === "parameter") yield [node.start, this.#flowOf(node)];
  }

  #flowOf(node: OutlineNode): Flow {
    const known = this.#flows.get(node);
    if (known !== undefined) return known;
    const flow = new Flow();
    this.#flows.set(node, flow); // Aliases can refer to each other.
    if (/^->>?$/.test(textAt(node, 1))) flow.sinks.add("json");
    else if (TIGHT.has(textAt(node, -1)) || textAt(node, 1) === "||") flow.sinks.add("text");
    else this.#follow(throughArithmetic(node, flow), flow);
    return flow;
  }

  #follow(span: Span, flow: Flow): void {
    const { first, last } = span;
    // A test for NULL gives the same result whatever the value means.
    if (/^(ISNULL|NOTNULL|(IS )?(NOT )?NULL)\b/.test([1, 2, 3].map((by) => textAt(last, by)).join(" "))) return;
    const sink = this.#sinkOf(span);
    if (typeof sink === "string") flow.sinks.add(sink);
    else flow.add(this.#flowOf(sink));

    const alias = nextTo(last, textAt(last, 1) === "AS" ? 2 : 1);
    if (alias?.kind !== "name" || first.parent?.kind === "call") return;
    for (const use of this.#byName.get(alias.text) ?? []) if (use !== alias) flow.add(this.#flowOf(use));
  }

  /** Returns where the expression's value ends, or the enclosing node if that passes the value on. */
  #sinkOf({ first, last }: Span): Sink | OutlineNode {
    const { parent } = first;
    const operatorAfter = nextTo(last, textAt(last, 1) === "NOT" ? 2 : 1);
    if (operatorAfter !== undefined && COMPARING.has(operatorAfter.text)) return this.#compared(operatorAfter, 1);
    const stored = this.#columns.stored?.get(first.start);
    if (stored !== undefined) return stored;
    const operatorBefore = comparisonBefore(first);
    if (operatorBefore !== undefined) return this.#compared(operatorBefore, -1);
    if (parent?.text === "CASE") return this.#inCase(parent, textAt(first, -1));
    if (CONSUMING.has(textAt(first, -1))) return "number";
    if (parent === undefined) return this.#columns.stored === undefined ? "number" : "text";
    if (parent.kind === "call") return inCall(parent);
    if (/^(SELECT|VALUES|WITH)$/.test(parent.children[0]?.text ?? "")) return "untraced";
    return parent;
  }

  /** `side` is 1 if the other operand follows the operator, and -1 if it precedes it. */
  #compared(operator: OutlineNode, side: 1 | -1): Sink {
    if (operator.text === "LIKE" || operator.text === "GLOB") return "text";
    let other = nextTo(operator, side);
    while (other !== undefined && /^(NOT|DISTINCT|FROM)$/.test(other.text)) other = nextTo(other, side);
    if (side === 1 && operator.text === "BETWEEN") {
      const and = operator.siblings
        .slice(operator.index, operator.index + SUM_NODES_MAX)
        .find(({ text }) => text === "AND");
      if (and === undefined || this.#compared(and, 1) === "text") return "text";
    }
    if (other === undefined || isOperator(textAt(other, side))) return "number";
    // `json_each` also takes its argument through this hidden column.
    if (other.text === "json" && this.hasJsonRows) return "json-rows";
    return this.#mayBeTextColumn(other) ? "text" : "number";
  }

  #inCase(node: OutlineNode, keywordBefore: string): Sink | OutlineNode {
    if (keywordBefore === "THEN" || keywordBefore === "ELSE") return node;
    return node.children[0]?.text === "WHEN" ? "number" : "text";
  }

  /** Only a column or a CAST turns the number that it is compared with into text. */
  #mayBeTextColumn({ kind, text, children }: OutlineNode): boolean {
    if (kind === "name") return !this.#columns.numeric.has(text);
    if (kind === "keyword") return KEYWORDS_AS_NAMES.test(text);
    if (kind === "call") return text === "cast" && !isCastToNumber(children);
    if (text !== "(") return false;
    const from = children.findIndex((it) => it.text === "FROM");
    const results = children.slice(0, children[0]?.text === "SELECT" && from !== -1 ? from : undefined);
    const isAlone = (it: OutlineNode): boolean => !isOperator(textAt(it, -1)) && !isOperator(textAt(it, 1));
    return results.some(
      (it) => isAlone(it) && (this.#mayBeTextColumn(it) || (it.text === "*" && textAt(it, 1) === "FROM")),
    );
  }
}

function nextTo({ siblings, index }: OutlineNode, by: number): OutlineNode | undefined {
  return siblings[index + by];
}

function textAt(node: OutlineNode, by: number): string {
  const other = nextTo(node, by);
  return other === undefined || other.kind === "name" || other.kind === "call" ? "" : other.text;
}

function isOperator(text: string): boolean {
  return ARITHMETIC.has(text) || TIGHT.has(text);
}

function isOperand(node: OutlineNode | undefined): boolean {
  return (
    node !== undefined && node.kind !== "operator" && (node.kind !== "keyword" || /^(NULL|TRUE|FALSE)$/.test(node.text))
  );
}

/** Widens an operand to the whole sum or product that it is part of, and notes the operations in `flow`. */
function throughArithmetic(node: OutlineNode, flow: Flow): Span {
  const endOn = (side: 1 | -1): OutlineNode => {
    let end = node;
    // In `a / b + ?`, the division is in another term.
    let isInOwnTerm = true;
    for (let next = nextTo(end, side); next !== undefined; next = nextTo(end, side)) {
      const text = textAt(end, side);
      // The window of an aggregate, as in `sum(?) OVER () / 2`, looks like a second operand.
      const continues = isOperator(end.text) ? isOperand(next) : side === 1 && /^(over|filter)$/.test(next.text);
      if (!continues && !isOperator(text)) break;
      if (Math.abs(next.index - node.index) > SUM_NODES_MAX) {
        flow.sinks.add("untraced");
        break;
      }
      flow.isComputed ||= isOperator(text);
      flow.isDivided ||= isInOwnTerm && text === "/";
      const isSum = (text === "+" || text === "-") && isOperand(nextTo(next, -1));
      isInOwnTerm &&= !isSum;
      end = next;
    }
    return end;
  };
  return { first: endOn(-1), last: endOn(1) };
}

/** The operator of a comparison whose right side begins at this node, as in `a IS NOT ?` or `a BETWEEN 1 AND ?`. */
function comparisonBefore(node: OutlineNode): OutlineNode | undefined {
  let before = nextTo(node, -1);
  if (before?.text === "AND") {
    do before = nextTo(before, -1);
    while (before !== undefined && (before.kind !== "keyword" || before.text === "NULL"));
    return before?.text === "BETWEEN" ? before : undefined;
  }
  while (before?.kind === "keyword" && /^(NOT|DISTINCT|FROM)$/.test(before.text)) before = nextTo(before, -1);
  return before !== undefined && COMPARING.has(before.text) ? before : undefined;
}

function inCall(call: OutlineNode): Sink | OutlineNode {
  const { text: name, children } = call;
  if (name === "cast") return isCastToNumber(children) ? "number" : "text";
  // The body of a common table expression looks like a call after MATERIALIZED.
  if (name === "materialized") return "untraced";
  if (JSON_ROWS.test(name)) return "json-rows";
  if (name.startsWith("json")) return "json";
  if (PASSING.test(name)) return call;
  return NUMERIC.test(name) ? "number" : "text";
}

function isCastToNumber(inside: readonly OutlineNode[]): boolean {
  return /^(real|float|double|int\w*|bigint|numeric)$/.test(inside.at(-1)?.text ?? "");
}
