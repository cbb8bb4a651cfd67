/** Finds the commands in the strings of Patina's source, and in the prose of its manual. */
import { parseAst } from "rolldown/parseAst";

/** Stand for a part of a template: one value, or the flag that selects a cluster. */
const [VALUE, CLUSTER] = ["1", "--region iad"];
const CLUSTER_EXPRESSION = /^where$|\bclusterFlag\b/;
/** In backticks; or without them, from the start of a line or a colon to the end of the sentence. */
const COMMAND = /`(?:sudo )?(patina [^`]+)`|(?:^ *|: +)(?:sudo )?(patina [a-z](?:"[^"]*"|.)*?)(?=[.,;] |\.?$| {2})/gm;
/** As in "the file that `patina fleet add` wrote". */
const MENTION = /\b(of|from|by|that|what|before|added with|even if) $/;

interface Node {
  readonly type?: string;
  readonly start: number;
  readonly end: number;
  readonly value?: unknown;
  readonly quasis?: readonly { readonly value: { readonly cooked: string } }[];
  readonly expressions?: readonly Node[];
  readonly children?: readonly Node[];
  readonly consequent?: Node;
}

export interface Printed {
  readonly line: string;
  /** The text only names the command, so it may leave out the arguments. */
  readonly isMention: boolean;
}

export function commandsInText(text: string): Printed[] {
  return [...text.matchAll(COMMAND)].flatMap(({ 1: quoted, 2: bare = "", index }) =>
    (quoted ?? bare).split(" && ").map((command) => ({
      line: command
        .replace(/ [<>|#] .*/, "")
        .replace(/ CLUSTER\b/, ` ${CLUSTER}`)
        .replaceAll(/ --(since|until) 1\b/g, " --$1 1h"),
      isMention: quoted !== undefined && MENTION.test(text.slice(0, index)),
    })),
  );
}

/** Comments are left out. */
export function commandsInSource(path: string, source: string): Printed[] {
  const textOf = ({ value, quasis, expressions = [], children }: Node): string | undefined =>
    typeof value === "string"
      ? value
      : (children?.map(sampleOf) ?? quasis?.map((it, at) => it.value.cooked + sampleOf(expressions[at])))?.join("");
  const sampleOf = (node: Node | undefined): string => {
    if (node === undefined) return "";
    if (node.type === "JSXElement") return VALUE;
    if (node.consequent !== undefined) return sampleOf(node.consequent);
    const code = source.slice(node.start, node.end);
    // A variable that has this name, or directly follows another part or a closing quote, holds optional flags.
    if (code === "flags" || /(\w[})]?\}|\w")\$\{$/.test(source.slice(node.start - 5, node.start)))
      return textOf(node) ?? "";
    return textOf(node) ?? (CLUSTER_EXPRESSION.test(code) ? CLUSTER : VALUE);
  };
  const below = (value: unknown): Printed[] => {
    if (typeof value !== "object" || value === null) return [];
    const node = value as Node;
    const own = node.type === "JSXText" ? undefined : textOf(node);
    return [...commandsInText(own ?? ""), ...Object.values(value).flatMap(below)];
  };
  return below(parseAst(source, { lang: path.endsWith(".tsx") ? "tsx" : "ts" }));
}
