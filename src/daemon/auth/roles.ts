/** The roles of users. They are apart from the users file (users-file.ts), whose parser is costly to load. */

export const USER_ROLES = ['read', 'write', 'admin'] as const;
/** The role of another region's link. It stands alone, and the user's prefixes are those that it may follow. */
export const REGION_ROLE = 'region';

export interface Entitled {
  readonly roles: readonly ((typeof USER_ROLES)[number] | typeof REGION_ROLE)[];
  readonly prefixes: readonly string[];
}

export const EVERYTHING: Entitled = { roles: USER_ROLES, prefixes: [''] };
