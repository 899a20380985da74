// Names for the parts of record requests and responses.

type Row = Streams["records.search"]["records"][number];
type Preview = NonNullable<Row["key"]>;
type Whole = NonNullable<Queries["record"]["key"]>;

/** The query of the URL, which holds the search. */
type RecordsView = Record<string, string | undefined>;

/** The topic and its decoders, which every record request carries. */
type RecordSource = { topic: string; decode: boolean; key_decoder: string; value_decoder: string };

/** How the table is shown. */
interface RecordListing {
  source: RecordSource;
  /** Holds the ID of the topic that the table's rows were read from. */
  topicId: { current: string | null };
  isUtc: boolean;
  /** The `PARTITION:OFFSET` of the record that is open in the panel. */
  current?: string;
  /** Receives the `PARTITION:OFFSET` of every row, in the order shown. */
  onOrder: (positions: string[]) => void;
}
