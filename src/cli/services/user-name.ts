import { userInfo } from 'node:os';

/** Returns the user name that is recorded as the author of a change. */
export function getUserName(): string {
  try {
    return userInfo().username;
  } catch {
    // In containers a user often has no name.
    return `uid ${process.getuid?.()}`;
  }
}
