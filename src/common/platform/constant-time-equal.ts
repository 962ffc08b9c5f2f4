import { timingSafeEqual } from 'node:crypto';

/** Whether somebody knows the secret; how long that takes tells nothing but its length. */
export function isSameSecret(given: string, secret: string): boolean {
  const [one, other] = [Buffer.from(given), Buffer.from(secret)];
  return one.length === other.length && timingSafeEqual(one, other);
}
