// sarama over TLS with every mechanism. It leaves SCRAM itself to its user: here is a small one.
package main

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

// scram is the client's side of RFC 5802; the server's signature is not checked.
type scram struct {
	hash           func() hash.Hash
	password, bare string
	steps          int
}

func (s *scram) Begin(user, password, _ string) error {
	s.password, s.bare = password, "n="+user+",r=sarama"
	return nil
}

func (s *scram) Done() bool { return s.steps == 3 }

func (s *scram) Step(challenge string) (string, error) {
	s.steps++
	if s.steps == 1 {
		return "n,," + s.bare, nil
	}
	if s.Done() {
		return "", nil
	}
	var nonce, salt string
	var iterations int
	_, err := fmt.Sscanf(strings.ReplaceAll(challenge, ",", " "), "r=%s s=%s i=%d", &nonce, &salt, &iterations)
	must(err)
	raw, err := base64.StdEncoding.DecodeString(salt)
	must(err)
	salted, err := pbkdf2.Key(s.hash, s.password, raw, iterations, s.hash().Size())
	must(err)
	key := s.mac(salted, "Client Key")
	stored := s.hash()
	stored.Write(key)
	start := "c=biws,r=" + nonce
	for at, one := range s.mac(stored.Sum(nil), s.bare+","+challenge+","+start) {
		key[at] ^= one
	}
	return start + ",p=" + base64.StdEncoding.EncodeToString(key), nil
}

func (s *scram) mac(key []byte, text string) []byte {
	mac := hmac.New(s.hash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

type tokens struct{}

func (tokens) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: os.Args[4]}, nil
}

func config(mechanism string) *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Net.TLS.Enable, config.Net.TLS.Config = true, tlsConfig()
	config.Net.SASL.Enable = true
	config.Net.SASL.Mechanism = sarama.SASLMechanism(mechanism)
	config.Net.SASL.User, config.Net.SASL.Password = users[mechanism], os.Args[3]
	config.Net.SASL.TokenProvider = tokens{}
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if mechanism == "SCRAM-SHA-512" {
			return &scram{hash: sha512.New}
		}
		return &scram{hash: sha256.New}
	}
	return config
}

func main() {
	withEachMechanism(func(mechanism string) (found []string) {
		topic := "sarama-" + mechanism
		producer, err := sarama.NewSyncProducer([]string{os.Args[1]}, config(mechanism))
		must(err)
		for _, value := range []string{"one", "two"} {
			_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
			must(err)
			if value == "one" {
				time.Sleep(longerThanASession)
			}
		}
		must(producer.Close())
		consumer, err := sarama.NewConsumer([]string{os.Args[1]}, config(mechanism))
		must(err)
		partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
		must(err)
		for len(found) < 2 {
			select {
			case message := <-partition.Messages():
				found = append(found, string(message.Value))
			case <-time.After(deadline):
				panic("the records did not arrive in time")
			}
		}
		must(partition.Close())
		must(consumer.Close())
		return found
	})
}
