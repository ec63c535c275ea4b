/* Short names for what openapi.json describes. types.ts is generated of it. */
import type { components } from './types.ts'

type Schemas = components['schemas']

export type Attempt = Schemas['Attempt']
export type AuditEntry = Schemas['AuditEntry']
export type Cluster = Schemas['Cluster']
export type Delivery = Schemas['Delivery']
export type DeliveryError = Schemas['DeliveryError']
export type DeliveryState = Schemas['DeliveryState']
export type Diagnosis = Schemas['Diagnosis']
export type Explanation = Schemas['Explanation']
export type HostTrouble = Schemas['HostTrouble']
export type Link = Schemas['Link']
export type Member = Schemas['Member']
export type Message = Schemas['Message']
export type MessageCount = Schemas['MessageCount']
export type MessageListed = Schemas['MessageListed']
export type Preview = Schemas['Preview']
export type Publisher = Schemas['Publisher']
export type PublisherError = Schemas['FailureCount']
export type Replay = Schemas['Replay']
export type ReplayTried = Schemas['ReplayTried']
export type Refusal = Schemas['Refusal']
export type Session = Schemas['Session']
export type Stats = Schemas['Stats']
export type TargetRequest = Schemas['TargetRequest']
export type Token = Schemas['Token']
export type Topic = Schemas['Topic']
export type Trouble = Schemas['Trouble']
export type TroubleList = Schemas['TroubleList']

export interface Page<T> {
    data: T[]
    next_cursor: string | null
}

export interface PublisherPage extends Page<Publisher> {
    totals: { publishers: number; backlog: number; unexamined?: number; dead: number; ambiguous: number }
}

export interface MessagePage extends Page<MessageListed> {
    complete: boolean
    searched_to: string | null
}
