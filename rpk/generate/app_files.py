"""Project templates of `rpk generate app`, by language. TOPIC-NAME is replaced; connection settings go into a
separate file.
"""

import json
from collections.abc import Sequence

from rpk.client.failover import JAVA_FAILOVER, LIBRDKAFKA_FAILOVER
from rpk.config.settings import Sasl, Tls
from rpk.out.errors import UsageError

PYTHON = '''\
"""app.py produce: sends each line of stdin to a topic. app.py consume: prints its records until Ctrl-C."""

import json
import pathlib
import sys

from confluent_kafka import Consumer, Producer

TOPIC = "TOPIC-NAME"
SETTINGS = json.loads(pathlib.Path(__file__).with_name("kafka.json").read_text())


def report(error, record):
    if error is not None:
        sys.exit(f"not sent: {error}")
    print(f"sent to partition {record.partition()}, offset {record.offset()}")


def produce():
    # murmur2 sends a key to the same partition as rpk and Java do; the default hash does not.
    producer = Producer({**SETTINGS, "enable.idempotence": True, "partitioner": "murmur2_random"})
    for line in sys.stdin:
        producer.produce(TOPIC, line.rstrip("\\n"), on_delivery=report)
        producer.poll(0.1 if len(producer) > 50_000 else 0)  # at 100,000 unsent records, produce() would fail
    if producer.flush(30):
        sys.exit("no broker has answered within 30 seconds")


def handle(record):
    sys.stdout.buffer.write((record.value() or b"") + b"\\n")
    sys.stdout.buffer.flush()


def consume():
    consumer = Consumer({
        **SETTINGS,
        "group.id": TOPIC + "-app",
        "auto.offset.reset": "earliest",
        "isolation.level": "read_committed",
        "enable.auto.offset.store": False,  # otherwise a record is committed even if handling it fails
    })
    consumer.subscribe([TOPIC])
    try:
        while True:
            record = consumer.poll(1)
            if record is None:
                continue
            if record.error():
                sys.exit(str(record.error()))
            handle(record)
            consumer.store_offsets(record)
    except KeyboardInterrupt:
        pass
    finally:
        consumer.close()


(produce if sys.argv[1:] == ["produce"] else consume)()
'''

JAVASCRIPT = """\
// node app.mjs produce: sends each line of stdin to a topic. node app.mjs consume: prints its records until Ctrl-C.
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import kafkajs from 'kafkajs'

const topic = 'TOPIC-NAME'
const settings = JSON.parse(readFileSync(new URL('kafka.json', import.meta.url), 'utf-8'))
for (const name of ['ca', 'cert', 'key']) { // files
  if (settings.ssl?.[name]) settings.ssl[name] = readFileSync(settings.ssl[name], 'utf-8')
}
const kafka = new kafkajs.Kafka({ ...settings, logLevel: kafkajs.logLevel.ERROR })

async function produce() {
  const producer = kafka.producer({
    idempotent: true, maxInFlightRequests: 1, createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
  })
  await producer.connect()
  for await (const value of createInterface({ input: process.stdin })) {
    const [{ partition, baseOffset }] = await producer.send({ topic, messages: [{ value }] })
    console.log(`sent to partition ${partition}, offset ${baseOffset}`)
  }
  await producer.disconnect()
}

// A record is committed only after this has succeeded. console.log would hide a failed write.
function handle({ message }) {
  return new Promise((resolve, reject) => {
    process.stdout.write(`${message.value ?? ''}\\n`, (error) => (error ? reject(error) : resolve()))
  })
}

async function consume() {
  const consumer = kafka.consumer({ groupId: `${topic}-app`, readUncommitted: false })
  process.once('SIGINT', () => consumer.disconnect())
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: handle })
}

await (process.argv[2] === 'produce' ? produce : consume)()
"""

PACKAGE_JSON = """\
{
  "private": true,
  "dependencies": { "kafkajs": "^2.2.4" }
}
"""

GO = """\
// go run . produce: sends each line of stdin to a topic. go run . consume: prints its records until Ctrl-C.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const topic = "TOPIC-NAME"

// settings are what kafka.json holds; CA, Cert and Key are files.
type settings struct {
	Brokers []string
	TLS     *struct {
		CA, Cert, Key string
		SkipVerify    bool
	}
	SASL *struct{ Mechanism, User, Password string }
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func options() []kgo.Opt {
	text, err := os.ReadFile("kafka.json")
	must(err)
	var found settings
	must(json.Unmarshal(text, &found))
	opts := []kgo.Opt{kgo.SeedBrokers(found.Brokers...)}
	if t := found.TLS; t != nil {
		config := &tls.Config{InsecureSkipVerify: t.SkipVerify}
		if t.CA != "" {
			authority, err := os.ReadFile(t.CA)
			must(err)
			config.RootCAs = x509.NewCertPool()
			config.RootCAs.AppendCertsFromPEM(authority)
		}
		if t.Cert != "" {
			own, err := tls.LoadX509KeyPair(t.Cert, t.Key)
			must(err)
			config.Certificates = []tls.Certificate{own}
		}
		opts = append(opts, kgo.DialTLSConfig(config))
	}
	if s := found.SASL; s != nil {
		switch s.Mechanism {
		case "PLAIN":
			opts = append(opts, kgo.SASL(plain.Auth{User: s.User, Pass: s.Password}.AsMechanism()))
		case "SCRAM-SHA-512":
			opts = append(opts, kgo.SASL(scram.Auth{User: s.User, Pass: s.Password}.AsSha512Mechanism()))
		default:
			opts = append(opts, kgo.SASL(scram.Auth{User: s.User, Pass: s.Password}.AsSha256Mechanism()))
		}
	}
	return opts
}

func produce(ctx context.Context) {
	client, err := kgo.NewClient(options()...)
	must(err)
	defer client.Close()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		record, err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(lines.Text())}).First()
		must(err)
		fmt.Printf("sent to partition %d, offset %d\\n", record.Partition, record.Offset)
	}
	must(lines.Err())
}

func handle(record *kgo.Record) error {
	_, err := fmt.Println(string(record.Value))
	return err
}

func consume(ctx context.Context) {
	client, err := kgo.NewClient(append(options(),
		kgo.ConsumerGroup(topic+"-app"),
		kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.AutoCommitMarks(), // commits only the records that are marked as handled
	)...)
	must(err)
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		must(fetches.Err())
		for record := range fetches.RecordsAll() {
			if err := handle(record); err != nil {
				client.Close() // commits the earlier records and leaves the group
				log.Fatal(err)
			}
			client.MarkCommitRecords(record)
		}
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if len(os.Args) > 1 && os.Args[1] == "produce" {
		produce(ctx)
	} else {
		consume(ctx)
	}
}
"""

GO_MOD = """\
module app

go 1.27

require github.com/twmb/franz-go v1.22.4
"""

JAVA = """\
import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Reader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** produce: sends each line of stdin to a topic. consume: prints its records until Ctrl-C. */
public class App {
  static final String TOPIC = "TOPIC-NAME";

  public static void main(String[] args) throws Exception {
    Properties settings = new Properties();
    try (Reader file = new FileReader("kafka.properties")) {
      settings.load(file);
    }
    if (args.length > 0 && args[0].equals("produce")) {
      produce(settings);
    } else {
      consume(settings);
    }
  }

  static void produce(Properties settings) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        RecordMetadata sent = producer.send(new ProducerRecord<>(TOPIC, line)).get();
        System.out.printf("sent to partition %d, offset %d%n", sent.partition(), sent.offset());
      }
    }
  }

  static void handle(ConsumerRecord<String, String> record) throws IOException {
    System.out.println(record.value());
    if (System.out.checkError()) {
      throw new IOException("cannot write to stdout");
    }
  }

  static void consume(Properties settings) throws IOException {
    settings.put("group.id", TOPIC + "-app");
    settings.put("auto.offset.reset", "earliest");
    settings.put("isolation.level", "read_committed");
    settings.put("enable.auto.commit", "false"); // otherwise close() commits records that were not handled
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    Thread main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      consumer.wakeup();
      try {
        main.join(5000);
      } catch (InterruptedException ignored) {
        // the program ends anyway
      }
    }));
    try (consumer) {
      consumer.subscribe(List.of(TOPIC));
      while (true) {
        var records = consumer.poll(Duration.ofSeconds(1));
        for (var each : records) {
          handle(each);
        }
        if (!records.nextOffsets().isEmpty()) {
          consumer.commitAsync(); // close() waits for it
        }
      }
    } catch (WakeupException ended) {
      // Ctrl-C
    }
  }
}
"""

POM = """\
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>app</groupId>
  <artifactId>app</artifactId>
  <version>1</version>
  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <exec.mainClass>App</exec.mainClass>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka-clients</artifactId>
      <version>4.1.1</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
"""

FILES = {
    "go": {"main.go": GO, "go.mod": GO_MOD},
    "java": {"src/main/java/App.java": JAVA, "pom.xml": POM},
    "javascript": {"app.mjs": JAVASCRIPT, "package.json": PACKAGE_JSON},
    "python": {"app.py": PYTHON, "requirements.txt": "confluent-kafka>=2.5\n"},
}
"""File templates by language and path."""
STEPS = {
    "go": ("go mod tidy", "go run ."),
    "java": ("mvn -q compile", "mvn -q exec:java -Dexec.args="),
    "javascript": ("npm install", "node app.mjs "),
    "python": ("pip install -r requirements.txt", "python app.py "),
}
"""For each language, the command that installs the client, and the command prefix that runs the program."""


def project_files(language: str, topic: str, settings: str) -> dict[str, str]:
    """Return a project's file contents by path. `settings` is the result of `settings_file`."""
    fetch, run = STEPS[language]
    run += " " if run.endswith(".") else ""
    name = "kafka.properties" if language == "java" else "kafka.json"
    readme = (
        f"1. `rpk topic create {topic} --if-not-exists`, and `{fetch}` fetches the client.\n"
        f"2. `echo hello | {run}produce` sends a record; `{run}consume` prints them until Ctrl-C.\n"
        f"3. `{name}` has the cluster's address and credentials: keep it out of version control, as `.gitignore` does.\n"
    )
    texts = {path: text.replace("TOPIC-NAME", topic) for path, text in FILES[language].items()}
    return {**texts, "README.md": readme, ".gitignore": f"{name}\n", name: settings}


def settings_file(language: str, brokers: Sequence[str], tls: Tls | None, sasl: Sasl | None) -> str:
    """Return the connection settings file in the format of the language's Kafka client."""
    if language == "java":
        return _properties(_java(brokers, tls, sasl))
    config = {"go": _go, "javascript": _kafkajs, "python": _librdkafka}[language](brokers, tls, sasl)
    return json.dumps(config, indent=2) + "\n"


def _librdkafka(brokers: Sequence[str], tls: Tls | None, sasl: Sasl | None) -> dict[str, object]:
    config: dict[str, object] = {
        "bootstrap.servers": ",".join(brokers),
        "security.protocol": _protocol(tls, sasl),
        **LIBRDKAFKA_FAILOVER,
    }
    if tls is not None:
        files = {
            "ssl.ca.location": tls.ca_file,
            "ssl.certificate.location": tls.cert_file,
            "ssl.key.location": tls.key_file,
        }
        config |= {key: path for key, path in files.items() if path}
        if tls.insecure_skip_verify:
            config["enable.ssl.certificate.verification"] = False
    if sasl is not None:
        config |= {
            "sasl.mechanism": sasl.mechanism,
            "sasl.username": sasl.user,
            "sasl.password": sasl.password,
        }
    return config


def _kafkajs(brokers: Sequence[str], tls: Tls | None, sasl: Sasl | None) -> dict[str, object]:
    config: dict[str, object] = {"brokers": list(brokers)}
    if tls is not None:
        files = {"ca": tls.ca_file, "cert": tls.cert_file, "key": tls.key_file}
        ssl: dict[str, object] = {key: path for key, path in files.items() if path}
        if tls.insecure_skip_verify:
            ssl["rejectUnauthorized"] = False
        config["ssl"] = ssl or True
    if sasl is not None:
        config["sasl"] = {
            "mechanism": sasl.mechanism.lower(),
            "username": sasl.user,
            "password": sasl.password,
        }
    return config


def _go(brokers: Sequence[str], tls: Tls | None, sasl: Sasl | None) -> dict[str, object]:
    config: dict[str, object] = {"brokers": list(brokers)}
    if tls is not None:
        config["tls"] = {
            "ca": tls.ca_file,
            "cert": tls.cert_file,
            "key": tls.key_file,
            "skipVerify": tls.insecure_skip_verify,
        }
    if sasl is not None:
        config["sasl"] = {"mechanism": sasl.mechanism, "user": sasl.user, "password": sasl.password}
    return config


def _java(brokers: Sequence[str], tls: Tls | None, sasl: Sasl | None) -> dict[str, str]:
    config = {"bootstrap.servers": ",".join(brokers), "security.protocol": _protocol(tls, sasl)}
    config |= JAVA_FAILOVER
    if tls is not None:
        if tls.insecure_skip_verify:
            raise UsageError(
                "the Java client always verifies certificates, but tls.insecure_skip_verify is set",
                hint="-X tls.insecure_skip_verify=false -X tls.ca=FILE",
            )
        if tls.ca_file:
            config |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": tls.ca_file}
        if tls.cert_file:
            from rpk.system import files

            config |= {
                "ssl.keystore.type": "PEM",
                "ssl.keystore.certificate.chain": files.read_text(tls.cert_file) or "",
                "ssl.keystore.key": files.read_text(tls.key_file) or "",
            }
    if sasl is not None:
        module = "plain.PlainLoginModule" if sasl.mechanism == "PLAIN" else "scram.ScramLoginModule"
        user, password = (
            text.replace("\\", "\\\\").replace('"', '\\"') for text in (sasl.user, sasl.password)
        )
        config |= {
            "sasl.mechanism": sasl.mechanism,
            "sasl.jaas.config": f'org.apache.kafka.common.security.{module} required username="{user}" password="{password}";',
        }
    return config


def _protocol(tls: Tls | None, sasl: Sasl | None) -> str:
    return f"{'SASL_' if sasl else ''}{'SSL' if tls else 'PLAINTEXT'}"


def _properties(config: dict[str, str]) -> str:
    """Format settings for java.util.Properties, with non-ASCII characters escaped as UTF-16 code units."""
    lines = []
    for key, value in config.items():
        units = value.replace("\\", "\\\\").replace("\n", "\\n").encode("utf-16-be")
        codes = [int.from_bytes(units[at : at + 2], "big") for at in range(0, len(units), 2)]
        text = "".join(chr(code) if code < 127 else f"\\u{code:04x}" for code in codes)
        lines.append(f"{key}={text}\n")
    return "".join(lines)
