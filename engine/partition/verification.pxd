cimport engine.partition.producer_state as producer_state
cimport engine.wire.batch_header as batch_header


cpdef required_for(dict verifications, producer_state.ProducerStates producers, batch_header.BatchHeader header)

cpdef check_batch(dict verifications, producer_state.ProducerStates producers, batch_header.BatchHeader header,
                  int produce_version)

cpdef bint has_open_transaction(producer_state.ProducerStates producers, producer_id, producer_epoch) except -1
