/** Turns a user's roles and prefixes into the rights that native code checks. */
import { byteList, UserRole } from '../../protocol/index.js';
import { LOG_PREFIX } from '../../regions/keys.js';
import { type Entitled, REGION_ROLE } from './roles.js';

const ROLE_BITS = { read: UserRole.READ, write: UserRole.WRITE, admin: UserRole.ADMIN, region: UserRole.READ };

/** The rights of a user in the form that native code takes. */
export interface Rights {
  readonly roles: number;
  readonly prefixes: Buffer;
  /** For the role `region`: the prefixes that it may follow. */
  readonly followed?: readonly string[];
}

export function rightsOf({ roles, prefixes }: Entitled): Rights {
  const bits = roles.reduce((sum, role) => sum | ROLE_BITS[role], 0);
  if (roles.includes(REGION_ROLE))
    return { roles: bits, prefixes: byteList([Buffer.from(LOG_PREFIX)]), followed: prefixes };
  return { roles: bits, prefixes: byteList(prefixes.map((prefix) => Buffer.from(prefix))) };
}
