/**
 * Decodes and tidies PEM files with certificates and keys. If a file has a format that Patina cannot use, such as a key
 * with a passphrase, the error includes the command that converts it.
 */
import { AppError, textPositionOf } from "@patina/base";
import { decodeText, inFile } from "./text-file.ts";

const UNUSABLE: readonly (readonly [sign: RegExp, what: string, command: string])[] = [
  [
    /-----BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/,
    "the key has a passphrase",
    "openssl pkey -in FILE -out plain.key",
  ],
  [/-----BEGIN (PKCS7|CMS)/, "the certificates are in a PKCS#7 bundle", "openssl pkcs7 -print_certs -in FILE"],
  [/-----BEGIN OPENSSH PRIVATE KEY/, "the key is in OpenSSH's format", "ssh-keygen -p -m pkcs8 -f FILE"],
];
const USABLE = /-----BEGIN (CERTIFICATE|(EC |RSA )?PRIVATE KEY)-----\n(?!Proc-Type)/;

/**
 * Returns the PEM text without the indentation and empty lines that pasting often adds. Text without a PEM block is
 * returned unchanged. Throws `config-invalid`.
 */
export function decodePem(bytes: Uint8Array, file: string): string {
  const text = decodeText(bytes, file, { code: "config-invalid", comments: "pem" });
  if (!/^[ \t]*-----BEGIN/m.test(text)) return text;
  const tidy = text
    .split(/[\r\n]/)
    .map((line) => line.trim())
    .filter((line) => line !== "")
    .join("\n");
  const unusable = UNUSABLE.find(([sign]) => sign.test(text));
  // An unusable block is tolerated if the file also has a usable certificate or key.
  if (unusable === undefined || USABLE.test(tidy)) return `${tidy}\n`;
  const [sign, what, command] = unusable;
  const hint = `Convert it: \`${command.replace("FILE", () => file)}\`.`;
  throw inFile(file, new AppError("config-invalid", what, { hint, details: textPositionOf(text, text.search(sign)) }));
}
