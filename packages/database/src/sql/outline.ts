/**
 * Groups a statement's tokens into a tree in which every operand is one node: a literal, a qualified name, a call, a
 * CASE or something in parentheses. It knows nothing of precedence or clauses, and assumes that SQLite accepts the text.
 */
import { foldName, type Token } from "./tokens.ts";

export interface OutlineNode {
  readonly kind: "keyword" | "operator" | "name" | "value" | "call" | "group";
  /** A keyword in capitals, an operator such as `->>`, a case-folded name without its table, `(` or `CASE`. */
  readonly text: string;
  /** The node's first token. */
  readonly start: Token;
  /** What is between the parentheses, or between CASE and END. */
  readonly children: OutlineNode[];
  readonly parent: OutlineNode | undefined;
  /** The list that has the node at `index`. */
  readonly siblings: readonly OutlineNode[];
  readonly index: number;
}

const KEYWORDS = new Set(
  `ALL AND AS ASC BETWEEN BY DESC DISTINCT DO ELSE ESCAPE EXCEPT EXISTS FALSE FROM GLOB GROUP HAVING IN INTERSECT IS ISNULL
  JOIN LIKE LIMIT NOT NOTNULL NULL OFFSET ON OR ORDER SELECT SET THEN TRUE UNION VALUES WHEN WHERE WINDOW WITH`.split(
    /\s+/,
  ),
);
/** The operators that are several tokens. */
const LONG_OPERATOR = /^(->>?|\|\||[<>=!]=|<>|<<|>>)$/;

/** Returns all nodes, in the order of the text. */
export function outlineOf(tokens: readonly Token[]): OutlineNode[] {
  const nodes: OutlineNode[] = [];
  const top: OutlineNode[] = [];
  let parent: OutlineNode | undefined;
  const add = (kind: OutlineNode["kind"], text: string, start: Token): OutlineNode => {
    const siblings = parent?.children ?? top;
    const node = { kind, text, start, children: [], parent, siblings, index: siblings.length };
    siblings.push(node);
    nodes.push(node);
    return node;
  };
  for (let at = 0; at < tokens.length; at++) {
    const start = tokens[at] as Token;
    const word = start.kind === "word" ? start.value : undefined;
    if (start.text === ")" || (word === "END" && parent?.text === "CASE")) parent = parent?.parent;
    else if (start.text === "(" || word === "CASE") parent = add("group", start.value, start);
    else if (word === "COLLATE") at++;
    else if (word !== undefined && KEYWORDS.has(word)) add("keyword", word, start);
    else if (start.kind === "punctuation") {
      let { text } = start;
      while (LONG_OPERATOR.test(text + (tokens[at + 1]?.text ?? " "))) text += tokens[++at]?.text;
      add("operator", text, start);
    } else if (start.kind === "word" || start.kind === "quoted") {
      while (tokens[at + 1]?.text === ".") at += 2;
      const name = foldName(tokens[at]?.value ?? "");
      if (tokens[at + 1]?.text !== "(") add("name", name, start);
      else {
        parent = add("call", name, start);
        at++;
      }
    } else add("value", "", start);
  }
  return nodes;
}
