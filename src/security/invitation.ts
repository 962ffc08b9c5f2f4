import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { deflateSync, inflateSync } from 'node:zlib';
import { z } from 'zod';
import { StartupError } from '../common/errors/startup-error.ts';
import { serverNamePattern } from '../common/server-name.ts';
import { mebibyte } from '../common/types.ts';

const invitationSchema = z.object({
  clusterName: z.string(),
  servers: z.array(z.object({ id: z.string(), host: z.string(), port: z.int() })).min(1),
  /** The CA bundle, so that even the first connection is verified. */
  ca: z.string(),
  secret: z.string(),
});
/** The decoded output of `gossip-raft member invite`, with which a new server joins the cluster. */
export type Invitation = z.infer<typeof invitationSchema>;

const joinFilesSchema = z.object({
  name: z.string().regex(serverNamePattern),
  address: z.string(),
  configuration: z.string(),
  cert: z.string(),
  key: z.string(),
});
/** The new server's files, which the cluster stores encrypted. */
export type JoinFiles = z.infer<typeof joinFilesSchema>;

const invitationPrefix = 'gri_';
const cipherName = 'aes-256-gcm';
const nonceBytes = 12;
const tagBytes = 16;

export const createInvitationSecret = (): string => randomBytes(32).toString('base64url');

/**
 * Encodes an invitation as one line of text. The zlib checksum detects a line that was copied
 * incorrectly.
 */
export const formatInvitation = (invitation: Invitation): string =>
  invitationPrefix + deflateSync(JSON.stringify(invitation)).toString('base64url');

/** Throws a StartupError, which never quotes the text, if the invitation is malformed. */
export function parseInvitation(text: string): Invitation {
  const advice = `expected the whole line that "gossip-raft member invite" printed (${invitationPrefix}...)`;
  if (!text.startsWith(invitationPrefix))
    throw new StartupError(`the input is not an invitation; ${advice}`);
  try {
    const bytes = Buffer.from(text.slice(invitationPrefix.length), 'base64url');
    const json = inflateSync(bytes, { maxOutputLength: mebibyte }).toString();
    return invitationSchema.parse(JSON.parse(json));
  } catch {
    throw new StartupError(`the invitation is truncated or corrupt; ${advice}`);
  }
}

/**
 * Derives the value by which the cluster looks up an invitation. It does not reveal the encryption
 * key.
 */
export const deriveProof = (secret: string): string => deriveKey(secret, 'proof').toString('hex');

/** Encrypts the files. The result is the nonce, the ciphertext and the authentication tag. */
export function sealJoinFiles(secret: string, files: JoinFiles): Buffer {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv(cipherName, deriveKey(secret, 'encryption'), nonce);
  const ciphertext = [cipher.update(JSON.stringify(files)), cipher.final()];
  return Buffer.concat([nonce, ...ciphertext, cipher.getAuthTag()]);
}

/** Reverses `sealJoinFiles`. Throws a StartupError if the secret or the bytes are wrong. */
export function openJoinFiles(secret: string, encryptedFiles: Buffer): JoinFiles {
  try {
    const nonce = encryptedFiles.subarray(0, nonceBytes);
    const key = deriveKey(secret, 'encryption');
    const cipher = createDecipheriv(cipherName, key, nonce, { authTagLength: tagBytes });
    cipher.setAuthTag(encryptedFiles.subarray(-tagBytes));
    const plaintext = [
      cipher.update(encryptedFiles.subarray(nonceBytes, -tagBytes)),
      cipher.final(),
    ];
    return joinFilesSchema.parse(JSON.parse(Buffer.concat(plaintext).toString()));
  } catch {
    throw new StartupError('the stored credentials cannot be decrypted; create a new invitation');
  }
}

const deriveKey = (secret: string, purpose: 'proof' | 'encryption'): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, '', `gossip-raft invitation ${purpose}`, 32));
