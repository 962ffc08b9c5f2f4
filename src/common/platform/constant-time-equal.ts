import { timingSafeEqual } from 'node:crypto';

/** Compares in constant time. Timing reveals only the length of the secret. */
export function isSameSecret(given: string, secret: string): boolean {
  const [one, other] = [Buffer.from(given), Buffer.from(secret)];
  return one.length === other.length && timingSafeEqual(one, other);
}
