/** Environment files as people write them. The values are those of systemd's own parser. */
import { expect, test } from "vitest";
import { checkShellOnlyVariables, readEnvironmentFile } from "./environment-file.ts";

const read = (text: string, encoding: BufferEncoding = "utf8") =>
  readEnvironmentFile(Buffer.from(text, encoding), "iad.env");

test.each([
  ["A=1\n   \nB=2", { A: "1", B: "2" }],
  ["# a\n; b\n  A = 1 2  \r\nB=\r\n", { A: "1 2", B: "" }],
  ["A=1\nA=2\n", { A: "2" }],
  ["A=se#cret/+=\n", { A: "se#cret/+=" }],
  [`A="1 # 2"\nB='$x \\n'\nC=it's\n`, { A: "1 # 2", B: "$x \\n", C: "it's" }],
  ['A="1\n2 \\" \\n"\nB=3\\\n4\\ \n', { A: '1\n2 " \\n', B: "34 " }],
  ["\uFEFF# a\nA=1\n", { A: "1" }],
])("%j is read without a remark", (text, variables) => {
  expect(read(text)).toEqual({ variables, meant: variables, findings: [] });
});

test.each([
  ["A=1\nexport B=secret\n", { A: "1" }, { A: "1", B: "secret" }, 'iad.env:2: "export"'],
  ["\r\nB=secret # note\r\n", { B: "secret # note" }, { B: "secret" }, "iad.env:2: systemd takes the comment"],
  ['B="secret" # note\n', { B: "secret# note" }, { B: "secret" }, "iad.env:1: systemd takes the comment"],
  ["\uFEFFB=secret\nA=1\n", { A: "1" }, { A: "1", B: "secret" }, "iad.env:1: a byte order mark"],
  ["# a \\\nA=1\n", { A: "1" }, { A: "1" }, "iad.env:1: systemd before 254"],
  ["B: secret\n", {}, {}, 'iad.env:1: there is no "="'],
  ["set B=secret\n", {}, {}, "iad.env:1: the name is not valid"],
  ['B="secret\nA=1\n', { B: "secret\nA=1\n" }, { B: "secret\nA=1\n" }, "iad.env:1: the quote in B"],
  ["B=$secret\n", { B: "$secret" }, { B: "$secret" }, "iad.env:1: systemd does not expand $"],
])("%j has its line named, and not its value", (text, variables, meant, finding) => {
  const file = read(text);
  expect([file.variables, file.meant]).toEqual([variables, meant]);
  expect(file.findings).toMatchObject([{ level: "note", text: expect.stringContaining(finding) }]);
  expect(JSON.stringify(file.findings)).not.toContain("secret");
});

test.each([
  ["\uFEFFA=1\n", "utf16le", 1],
  ["A=1\nB=é\n", "latin1", 2],
] as const)("a unit gets nothing of %j in %s", (text, encoding, line) => {
  const { variables, meant, findings } = read(text, encoding);
  expect([variables, meant["A"]]).toEqual([{}, "1"]);
  expect(findings).toMatchObject([{ text: expect.stringContaining(`iad.env:${line}: the text is not UTF-8`) }]);
});

test("what only the shell has for the store is named", () => {
  const shell = { https_proxy: "a", AWS_ACCESS_KEY_ID: "b", HOME: "/root" };
  expect(checkShellOnlyVariables(shell, { HTTPS_PROXY: "a" }, "iad.env")).toMatchObject([
    { text: expect.stringContaining("this shell has AWS_ACCESS_KEY_ID, but iad.env does not") },
  ]);
  expect(checkShellOnlyVariables({ HOME: "/root" }, {}, "iad.env")).toEqual([]);
});
