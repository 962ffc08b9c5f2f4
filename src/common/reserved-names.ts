/** Names with a special meaning in URL paths or JavaScript objects. */
export const reservedNames: ReadonlySet<string> = new Set(['.', '..', '__proto__']);
/** Job IDs that would collide with a fixed HTTP route. */
export const routeReservedIds: ReadonlySet<string> = new Set(['events']);
