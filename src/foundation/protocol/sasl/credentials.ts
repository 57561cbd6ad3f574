/** The secret that a client logs in with. */
export type SaslCredentials =
  | {
      readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
      readonly username: string
      readonly password: string
    }
  | {
      readonly mechanism: 'OAUTHBEARER'
      /** Called for each login, because tokens expire. */
      readonly token: () => Promise<string>
      readonly extensions?: Readonly<Record<string, string>> | undefined
    }
