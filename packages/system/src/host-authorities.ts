/**
 * Loads the certificate authorities (CAs) that the operating system trusts, for TLS connections to servers outside the
 * fleet, such as an object store. By itself, Node trusts only its built-in CAs, and reads `NODE_EXTRA_CA_CERTS` only at
 * startup.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { hostSettings } from "./host-settings.ts";

/** The CA bundles of Debian, Red Hat, SUSE and Alpine. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];
/** Larger files cannot plausibly be CA bundles, and are skipped. */
const FILE_BYTES_MAX = 4 << 20;
const CERTIFICATE = /-----BEGIN (TRUSTED )?CERTIFICATE-----[^-]+-----END (TRUSTED )?CERTIFICATE-----/g;

/** The last context, and the environment settings from which it was built. */
let cache: { readonly settingsJson: string; readonly context: SecureContext } | undefined;

/**
 * Returns a TLS context that trusts the host's CAs. It is cached, because parsing the files blocks the thread for about
 * 100 ms. As in Go and curl, a trusted intermediate CA is enough without its root.
 */
export function hostCaContext(): SecureContext {
  const { SSL_CERT_FILE: bundle, SSL_CERT_DIR: dirs, NODE_EXTRA_CA_CERTS: extra } = hostSettings();
  const settingsJson = JSON.stringify([bundle, dirs, extra]);
  if (cache?.settingsJson === settingsJson) return cache.context;
  cache = { settingsJson, context: createSecureContext({ ca: hostCaCertificates(), allowPartialTrustChain: true }) };
  return cache.context;
}

/** Returns the host's CAs as PEM, for a client that needs its own TLS context because it presents a certificate. */
export function hostCaCertificates(): string[] {
  const { SSL_CERT_FILE: bundle, SSL_CERT_DIR: dirs, NODE_EXTRA_CA_CERTS: extra } = hostSettings();
  const extraFiles = extra ? [extra] : [];
  const bundleFiles = bundle ? [bundle] : BUNDLES;
  const directories = dirs ? dirs.split(delimiter) : DIRECTORIES;
  const files = [...extraFiles, ...bundleFiles, ...directories.flatMap(filesIn)];
  return withoutDuplicates([...rootCertificates, ...files.flatMap(certificatesIn)]);
}

/** Most certificates are in several files, with different line breaks, so whitespace is ignored. */
function withoutDuplicates(certificates: readonly string[]): string[] {
  const byContent = new Map(certificates.map((pem) => [pem.replaceAll(/\s/g, ""), pem]));
  return [...byContent.values()];
}

function filesIn(dir: string): string[] {
  try {
    return readdirSync(dir).map((name) => join(dir, name));
  } catch {
    return []; // Each system has only some of these directories.
  }
}

function certificatesIn(file: string): string[] {
  try {
    const stats = statSync(file);
    if (!stats.isFile() || stats.size > FILE_BYTES_MAX) return [];
    return readFileSync(file, "latin1").match(CERTIFICATE) ?? [];
  } catch {
    return []; // OpenSSL also skips files that it cannot read.
  }
}
